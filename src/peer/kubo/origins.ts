// Fetches content from the origins of a Pinning Service API request: the peers that the client says have it. A private
// cluster uses a separate, outbound-only host for this. Its Bitswap answers from an empty store, so it serves none of
// the cluster's content.

import type { CID } from 'multiformats/cid'
import { Scope } from '../../base/scope.ts'
import { openMemoryStore } from '../../content/store/memory.ts'
import { MemoryDisk } from '../../content/store/memory-disk.ts'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import type { Lease } from '../../core/ports.ts'
import { Bitswap } from '../../network/exchange/bitswap.ts'
import { Crowd } from '../../network/exchange/crowd/crowd.ts'
import { Exchange } from '../../network/exchange/exchange.ts'
import { newMemoryBudgets } from '../../network/exchange/memory-budgets.ts'
import { Pacing } from '../../network/exchange/pacing.ts'
import { newThrottles, throttledNetwork } from '../../network/exchange/throttled-network.ts'
import { bareAddress, isAddress, parseAddress, peerOfAddress } from '../../network/p2p/addresses.ts'
import { openOutboundHost } from '../../network/p2p/outbound.ts'
import type { RpcDeps } from './deps.ts'

/** Matches a multiaddr such as `/ip4/192.0.2.1/tcp/4001/p2p/PEER_ID`. */
const tcpOrigin = /^\/(ip4|ip6|dns|dns4|dns6)\/[^/]+\/tcp\/\d+\/(p2p|ipfs)\/[^/]+$/

/** The origins that can be dialed: TCP addresses with a peer ID. Clients also list other transports. */
export function peersAt(origins: readonly string[]): PeerInfo[] {
  const peers = new Map<PeerId, string[]>()
  const dialable = origins.filter((text) => tcpOrigin.test(text) && isAddress(text))
  for (const origin of dialable) {
    const address = parseAddress(origin)
    const peer = peerOfAddress(address)
    if (peer) peers.set(peer, [...(peers.get(peer) ?? []), bareAddress(address)])
  }

  return Array.from(peers, ([peer, addresses]) => ({ peer, addresses }))
}

/** Brings a DAG into the store from peers outside the cluster. */
export async function fetchFromOutside(
  { store, linksOf, clock, random, log, peer }: RpcDeps,
  { root, lease, origins, signal }: { root: CID; lease: Lease; origins: PeerInfo[]; signal: AbortSignal },
): Promise<void> {
  await using host = await openOutboundHost({ clock, random, log })
  const throttles = newThrottles(clock, { download: peer.settings['limit.download'] })
  const networkDeps = { ...throttles, network: throttledNetwork(host.network, throttles), clock, log }

  await using emptyStore = await openMemoryStore({ disk: new MemoryDisk(), linksOf, clock })
  await using bitswap = await Bitswap.open({
    ...networkDeps,
    store: emptyStore,
    held: newMemoryBudgets(),
    onSent: () => {},
  })

  // The exchange writes to the real store, and its only providers are the origins.
  const findProviders = async function* () {
    for (const origin of origins) yield { ...origin, via: 'peers' as const }
  }
  using crowd = new Crowd(clock, store)
  const exchangeDeps = {
    ...networkDeps,
    crowd,
    store,
    linksOf,
    findProviders,
    pacing: new Pacing(networkDeps, { bytesPerSecond: undefined }),
  }
  const exchange = new Exchange(exchangeDeps, bitswap, { bytesSent: 0, bytesReceived: 0, heldBytes: 0 }, new Scope())

  await using session = exchange.session(root, lease, { hints: origins, signal })
  await session.fetchDag(root, { signal })
}
