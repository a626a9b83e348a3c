// Adds the properties and methods that earlier potluck versions exposed in their types without documenting them. They
// are kept for compatibility with programs that use them.
import { operation, positional } from '../../api/operation.ts'
import { flag, optional } from '../../api/schema.ts'
import type { LocalPeer } from '../../peer/operations/local-peer.ts'
import type { Calls } from './calls.ts'
import type { Undocumented } from './types.ts'

const providers = operation({
  path: '',
  summary: '',
  allows: 'read',
  gives: 'many',
  positional: positional({ cid: { 'x-kind': 'cid' } }),
  options: { hubs: optional(flag()) },
})

export function addUndocumented(peer: Undocumented, local: LocalPeer, calls: Calls): void {
  const { keys, links, mounts, overview, routing } = local

  const find = calls.expose(providers, (...given) => Reflect.apply(routing.providers, routing, given), structuredClone)
  // `goOnline` does nothing, because a library peer is online from the start.
  Object.assign(peer, { goOnline: async () => {}, routing: { ...routing, providers: find } })

  Object.assign(peer.keys, { ended: keys.ended.bind(keys), onRevoked: keys.onRevoked.bind(keys) })
  peer.links.wake = () => links.wake()
  peer.mounts.resume = () => mounts.resume()
  peer.mounts[Symbol.asyncDispose] = () => mounts[Symbol.asyncDispose]()

  Object.defineProperty(peer, 'machineNames', { get: () => local.machineNames })
  Object.defineProperty(peer.overview, 'spaceSamples', { get: () => overview.spaceSamples })
}
