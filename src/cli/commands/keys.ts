// `potluck key`: access keys for S3, WebDAV, Kubo's RPC and the Pinning Service API.

import * as commands from '../../advice/commands.ts'
import type { KeyInfo } from '../../api/keys.ts'
import { define, onPeer, type Register } from '../define.ts'
import { partialFlag, partialOf } from '../partial.ts'
import { sayUnconfirmed } from '../unconfirmed.ts'

export const registerKeys: Register = (parent) => {
  const key = parent.command('key').description('manage access keys, with which other programs use the cluster')

  define(key, {
    name: 'create',
    args: '<name>',
    summary: 'create an access key, and print its secret once',
    flags: [
      ['--folder <name>', 'limit it to this folder; a private folder must be named; can be repeated', 'repeats'],
      ['--read-only', 'allow only reading'],
      ['--append-only', 'allow adding objects over S3, but not replacing or deleting them'],
      ['--admin', 'allow bypassing governance mode and lifting legal holds; the key works only on this machine'],
      ['--api', 'also allow metrics, content, DAG nodes, pins and names through the api.remote listener'],
      ['--publish', 'publish what it uploads and pins; only on admins; folders need --folder'],
      ['--ipns <key>', 'with --publish: allow moving the name of this one IPNS key'],
    ],
    examples: [
      'potluck key create backup',
      'potluck key create tv --folder films --read-only',
      'potluck key create laptop --append-only',
      'potluck key create shop --api',
      'potluck key create deploy --api --publish --ipns KEY',
    ],
    action: onPeer(async ({ peer, output, signal }, [name = ''], flags) => {
      const { folder: folders, readOnly, appendOnly, admin, api, publish, ipns } = flags as CreateFlags
      const made = await peer.keys.create(name, { folders, readOnly, appendOnly, admin, api, publish, ipns, signal })
      await output.result(made, `ID      ${made.id}\nsecret  ${made.secret}`)
      output.say(`the key '${made.name}' is for ${scopeOf(made)}; its secret is not shown again`)
    }),
  })

  define(key, {
    name: 'ls',
    summary: 'list the access keys of the cluster',
    flags: [partialFlag],
    examples: ['potluck key ls'],
    action: onPeer(async ({ peer, output, signal }, _args, flags) => {
      for await (const info of peer.keys.list({ ...partialOf(flags), signal })) await output.result(info, lineOf(info))
    }),
  })

  define(key, {
    name: 'keep',
    args: '<name>',
    summary:
      'reactivate an access key that stopped working when a machine was lost; do not do this if that machine was stolen',
    examples: ['potluck key keep backup'],
    action: onPeer(async ({ peer, output, signal }, [name = '']) => {
      const kept = await peer.keys.keep(name, { signal })
      const outcome = kept.changed
        ? `works again, for ${scopeOf(kept)}`
        : 'has not been disabled, so nothing was changed; run this command after its machine is forgotten'
      await output.result(kept, `${kept.name}  ${outcome}`)

      if (kept.changed)
        output.say(`whoever has the lost machine's disk may know its secret; '${commands.keyRm()}' revokes it`)
    }),
  })

  define(key, {
    name: 'rm',
    args: '<name>',
    summary: 'revoke an access key on all machines',
    examples: ['potluck key rm backup'],
    action: onPeer(async ({ peer, output, signal }, [name = '']) => {
      const removed = await peer.keys.remove(name, { signal })
      await output.result(removed, `${removed.name}  is revoked`)
      sayUnconfirmed(output, removed, 'accept the key')
      if (removed.unconfirmed?.length > 0) output.say('run this command there to revoke the key at once')
    }),
  })
}

type CreateFlags = {
  folder?: string[]
  readOnly?: true
  appendOnly?: true
  admin?: true
  api?: true
  publish?: true
  ipns?: string
}

function lineOf(key: KeyInfo): string {
  const parts = [key.name, key.id, scopeOf(key)]
  if (key.device) parts.push('(paired device)')
  if (key.problem) parts.push(`(does not work here: ${key.problem})`)
  if (key.countsAsAdmin && !key.admin) parts.push("(counts as an admin's key: it can bypass governance mode)")

  return parts.join('  ')
}

function scopeOf({ folders, readOnly, appendOnly, admin, api, publish, ipns }: KeyInfo): string {
  const named = folders?.length === 0 ? 'no folder' : folders?.join(', ')
  const parts = [named ?? 'everything that is not private']

  if (readOnly) parts.push('read-only')
  else if (appendOnly) parts.push('append-only')
  else if (admin) parts.push('admin')

  if (api) parts.push('with the remote API')
  if (publish) parts.push('publishing what it uploads')
  if (ipns) parts.push(`moving ${ipns}`)
  return parts.join(', ')
}
