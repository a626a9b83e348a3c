// The one IPNS name that a deploy key may see and move, at Kubo's RPC and at the remote API. The key is bound to the
// name itself, so renaming IPNS keys gives it no other.
import * as commands from '../../../advice/commands.ts'
import type { IpnsKeyInfo } from '../../../api/ipns.ts'
import type { PeerNames } from '../../../api/operations.ts'
import { advise } from '../../../base/suggestions.ts'
import { targetOf } from '../../../content/records/name-targets.ts'
import { formatIpnsName, parseIpnsName } from '../../../core/ipns-name.ts'
import { formatRef } from '../../../core/ref.ts'
import { ipnsValueOf } from '../../ground/reading/refs.ts'
import { NodeError } from '../../home/errors.ts'
import { valuesOfRef } from '../../public/ipns/ref-values.ts'
import type { RpcContext } from '../paths.ts'

/** Undefined if the key has no name, or that has been removed. */
export async function ownIpnsKey({ deps, caller, signal }: RpcContext): Promise<IpnsKeyInfo | undefined> {
  for await (const key of deps.peer.ipns.list({ partial: true, signal })) {
    if (parseIpnsName(key.name) === caller.deploy?.ipnsName) return key
  }
  return undefined
}

/** `key` is the name's label, or the name itself. Throws ACCESS_DENIED for any other, and UNSETTLED. */
export async function moveOwnName(
  context: RpcContext,
  givenRef: string,
  { key = 'self', ...terms }: { key?: string | undefined; lifetimeMs?: number | undefined; ttlMs?: number | undefined },
): ReturnType<PeerNames['publish']> {
  const { deps, caller, signal } = context
  const { reading, names, settings } = deps.peer

  const name = caller.deploy?.ipnsName
  if (name === undefined)
    throw new NodeError(
      'ACCESS_DENIED',
      advise`this key may move no IPNS name; '${commands.keyCreateForName('NAME', 'KEY')}' makes one that may`,
    )

  const spellings = [name, formatIpnsName(name), (await ownIpnsKey(context))?.key]
  if (!spellings.includes(key.replace(/^\/ipns\//, '').normalize('NFC')))
    throw new NodeError('ACCESS_DENIED', `this key may move only the IPNS key '${spellings[2] ?? spellings[1]}'`)

  const asKey = { isByKey: true, reachesFolder: caller.reachesFolder, signal }
  const ref = ipnsValueOf(givenRef, name) ?? formatRef(await reading.resolve(givenRef, asKey))

  // Visitors of a gateway that has the new value before its content would get errors.
  for await (const value of valuesOfRef(reading, { ref, name }, { signal })) {
    const root = targetOf(value)
    if (!root || settings.network === 'open') break
    if (!(await deps.publishing.isPublished(root, signal))) continue

    await deps.publishing.awaitServed(root, signal)
    break
  }

  return await names.publish(ref, { ...terms, key: formatIpnsName(name), signal })
}
