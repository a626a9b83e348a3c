// libp2p merges into its peer store the protocol of every new stream, and the addresses in every provider record. Each merge locks,
// decodes and encodes the whole peer, nearly always to find nothing new. Here one that adds nothing to a recent result is skipped.
import type { Libp2p, Peer, PeerData } from '@libp2p/interface'
import type { Clock } from '../../../base/clock.ts'
import { Lru } from '../../../base/lru.ts'

/** The store reports changes, but not that it has evicted or deleted a peer. */
export const mergeRememberedMs = 1_000
/** Only peers that are busy with this one gain anything. */
const peersMax = 64

export function skipRepeatedMerges(
  node: Pick<Libp2p, 'peerId' | 'peerStore' | 'addEventListener'>,
  clock: Clock,
): void {
  const merge = node.peerStore.merge.bind(node.peerStore)
  const recent = new Lru<string, { peer: Peer; atMs: number }>(peersMax)
  node.addEventListener('peer:update', ({ detail }) => recent.delete(detail.peer.id.toString()))
  node.peerStore.merge = async (id, data, options) => {
    const known = recent.get(id.toString())
    if (known && clock.monotonicMs() - known.atMs < mergeRememberedMs && includes(known.peer, data)) return known.peer
    const peer = await merge(id, data, options)
    // Identify reads this peer's own protocols from the store, and each is merged only once.
    if (!id.equals(node.peerId)) recent.set(id.toString(), { peer, atMs: clock.monotonicMs() })
    return peer
  }
}

function includes(peer: Peer, { protocols = [], multiaddrs = [], ...rest }: PeerData): boolean {
  return (
    Object.keys(rest).length === 0 &&
    protocols.every((protocol) => peer.protocols.includes(protocol)) &&
    multiaddrs.every((address) => peer.addresses.some(({ multiaddr }) => multiaddr.equals(address)))
  )
}
