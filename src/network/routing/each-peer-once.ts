// Reduces a search's results, which name a peer once for each source, to one for each peer.
import type { PeerId, Provider } from '../../core/peer.ts'

/** Yields the first result for each peer. One without addresses waits until the end, since a later one may have some. */
export async function* eachPeerOnce(providers: AsyncIterable<Provider>): AsyncGenerator<Provider> {
  const listed = new Set<PeerId>()
  const withoutAddresses = new Map<PeerId, Provider>()

  for await (const provider of providers) {
    const { peer, addresses, via } = provider
    if (listed.has(peer)) continue

    if (addresses.length > 0 || via === 'own') {
      listed.add(peer)
      withoutAddresses.delete(peer)
      yield provider
    } else if (!withoutAddresses.has(peer)) {
      withoutAddresses.set(peer, provider)
    }
  }

  yield* withoutAddresses.values()
}
