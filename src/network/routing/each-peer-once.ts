// Reduces a search's results, which name a peer once for each source, to one for each peer.
import type { FoundVia, PeerId, Provider } from '../../core/peer.ts'

/** Yields the first result for each peer. One without addresses waits until the end, since a later one may have some. */
export async function* eachPeerOnce(providers: AsyncIterable<Provider>, onlyVia?: FoundVia): AsyncGenerator<Provider> {
  const listed = new Set<PeerId>()
  const withoutAddresses = new Map<PeerId, Provider>()

  for await (const provider of providers) {
    const { peer, addresses, via } = provider
    if (listed.has(peer) || (onlyVia && via !== onlyVia)) continue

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
