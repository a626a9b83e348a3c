// `potluck ipns`: the commands on IPNS names, other than `name publish` and `name resolve`.

import * as commands from '../../advice/commands.ts'
import type { IpnsKeyInfo } from '../../api/ipns.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { define, onPeer, type Register } from '../define.ts'
import { partialFlag, partialOf } from '../partial.ts'
import { sourceAt } from '../source.ts'

export const registerIpns: Register = (parent) => {
  const ipns = parent.command('ipns').description('manage IPNS keys, or watch a name')
  registerKeys(ipns)
  registerRemoval(ipns)

  define(ipns, {
    name: 'watch',
    args: '<name>',
    summary: 'print the value of an IPNS name once it is found, and each later one, until interrupted',
    examples: ['potluck ipns watch k51…', 'potluck ipns watch k51… | while read -r path; do …; done'],
    action: onPeer(async ({ peer, output, signal }, [name = '']) => {
      for await (const info of peer.ipns.watch(name, { signal })) await output.result(info, info.value)
    }),
  })
}

const registerKeys: Register = (ipns) => {
  define(ipns, {
    name: 'create',
    args: '<name>',
    summary: 'create a key, and print its IPNS name',
    examples: ['potluck ipns create www', 'potluck name publish bafy… --key www'],
    action: onPeer(async ({ peer, output, signal }, [name = '']) => {
      const info = await peer.ipns.create(name, { signal })
      await output.result(info, info.name)
    }),
  })

  define(ipns, {
    name: 'import',
    args: '<name> <file>',
    summary: "import an Ed25519 or RSA key from 'ipfs key export', and print its IPNS name",
    flags: [
      ['--sequence <n>', "the sequence number of the name's last record; needed only if it exceeds the Unix time"],
    ],
    examples: ['potluck ipns import www www.key'],
    action: onPeer(async ({ peer, output, signal }, [name = '', file = ''], flags) => {
      const sequence = sequenceOf(flags.sequence as string | undefined)

      const info = await peer.ipns.import(name, await sourceAt(file), { sequence, signal })
      await output.result(info, info.name)
    }),
  })

  define(ipns, {
    name: 'export',
    args: '<name>',
    summary: "write a secret key to stdout, for 'ipfs key import' or a backup",
    examples: ['potluck ipns export www > www.key'],
    action: onPeer(async ({ peer, output, signal }, [name = '']) => {
      if (process.stdout.isTTY) throw new NodeError('REQUEST_INVALID', 'a key is binary; redirect the output to a file')

      for await (const bytes of peer.ipns.export(name, { dryRun: true, signal })) await output.bytes(bytes)

      // The key counts as exported only now that it has been written.
      await Array.fromAsync(peer.ipns.export(name, { signal }))
    }),
  })

  define(ipns, {
    name: 'ls',
    summary: 'list the keys, with their IPNS names and values',
    flags: [['--removed', 'list the removed keys that can be restored'], partialFlag],
    examples: ['potluck ipns ls'],
    action: onPeer(async ({ peer, output, signal }, _args, flags) => {
      for await (const info of peer.ipns.list({
        ...partialOf(flags),
        removed: flags.removed as true | undefined,
        signal,
      })) {
        await output.result(info, lineOf(info))
        if (info.note) output.say(`${info.key}: ${info.note}`)
      }
    }),
  })
}

const registerRemoval: Register = (ipns) => {
  define(ipns, {
    name: 'rm',
    args: '<name>',
    summary: 'remove a key; it can be restored for 7 days',
    examples: ['potluck ipns rm www'],
    action: onPeer(async ({ peer, output, signal }, [name = '']) => {
      const info = await peer.ipns.remove(name, { signal })
      await output.result(info, info.name)

      const then = 'after that, its name can change again only with an exported copy'
      output.say(`for 7 days '${commands.ipnsRestore(info.key)}' brings the key back; ${then}`)
    }),
  })

  define(ipns, {
    name: 'restore',
    args: '<name>',
    summary: 'restore a key that was removed within the last 7 days, and print its IPNS name',
    examples: ['potluck ipns restore www'],
    action: onPeer(async ({ peer, output, signal }, [name = '']) => {
      const info = await peer.ipns.restore(name, { signal })
      await output.result(info, info.name)
      output.say(`the key is back as '${info.key}'`)
    }),
  })
}

function lineOf({ key, name, value }: IpnsKeyInfo): string {
  return `${key}  ${name}  ${value ?? '-'}`
}

function sequenceOf(text: string | undefined): number | undefined {
  if (text === undefined) return undefined
  if (/^\d+$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text)

  throw new NodeError('REQUEST_INVALID', `--sequence must be a whole number from 0 to ${Number.MAX_SAFE_INTEGER}`)
}
