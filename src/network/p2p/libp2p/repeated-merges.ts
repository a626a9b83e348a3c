// libp2p merges into its peer store the protocol of every new stream, and the addresses in every provider record. Each
// merge locks, decodes and encodes the whole entry, nearly always to find nothing new. This module caches recent
// results and skips merges that would add nothing.
import type { Libp2p, Peer, PeerData } from '@libp2p/interface'
import type { Clock } from '../../../base/clock.ts'
import { Lru } from '../../../base/lru.ts'

/** How long a result is cached. It is short because the store emits no event when it evicts or deletes a peer. */
export const mergeRememberedMs = 1_000
/** The cache can be small: it helps only with peers that are sending many requests right now. */
const peersMax = 64

export function skipRepeatedMerges(
  node: Pick<Libp2p, 'peerId' | 'peerStore' | 'addEventListener'>,
  clock: Clock,
): void {
  const merge = node.peerStore.merge.bind(node.peerStore)
  const recent = new Lru<string, { peer: Peer; atMs: number }>(peersMax)
  node.addEventListener('peer:update', ({ detail }) => recent.delete(detail.peer.id.toString()))

  node.peerStore.merge = async (id, data, options) => {
    const cached = recent.get(id.toString())
    const isFresh = cached !== undefined && clock.monotonicMs() - cached.atMs < mergeRememberedMs
    if (isFresh && addsNothing(cached.peer, data)) return cached.peer

    const peer = await merge(id, data, options)
    // Never cache our own entry: identify reads our protocols from it, and a skipped merge would not be repeated.
    if (!id.equals(node.peerId)) recent.set(id.toString(), { peer, atMs: clock.monotonicMs() })
    return peer
  }
}

/** True if the data consists only of protocols and addresses, and the peer's entry has all of them. */
function addsNothing(peer: Peer, { protocols = [], multiaddrs = [], ...rest }: PeerData): boolean {
  return (
    Object.keys(rest).length === 0 &&
    protocols.every((protocol) => peer.protocols.includes(protocol)) &&
    multiaddrs.every((address) => peer.addresses.some(({ multiaddr }) => multiaddr.equals(address)))
  )
}
