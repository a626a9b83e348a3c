// Fetches content from the origins of a Pinning Service API request: the peers that the client says have it.

import type { CID } from 'multiformats/cid'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import type { Lease } from '../../core/ports.ts'
import { bareAddress, isAddress, parseAddress, peerOfAddress } from '../../network/p2p/addresses.ts'
import { fetchAndCopyIn, openOrigins } from '../public/outside/outside.ts'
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
  deps: RpcDeps,
  { root, lease, origins, signal }: { root: CID; lease: Lease; origins: PeerInfo[]; signal: AbortSignal },
): Promise<void> {
  await using outside = await openOrigins({ ...deps, settings: deps.peer.settings, purpose: `${root}` }, origins)
  await using content = await outside.contentOf(root, { signal })

  await fetchAndCopyIn(content, root, { store: deps.store, lease, signal })
}
