// Looks up the addresses of peers in libp2p's peer store and in the DHT. That includes the addresses that this peer
// itself had in earlier runs.
import type { Libp2p } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { Abortable } from '../../base/abort.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { bareAddress, parseAddress, peerOfAddress, withoutLoopback } from './addresses.ts'
import type { HostOptions, KnownPeer } from './host.ts'
import { libp2pPeerId, plainPeerId } from './peer-id.ts'

/**
 * The addresses that this identity had when it last ran, possibly on another machine, and any bootstrap addresses with
 * this peer's own PeerId.
 */
export async function formerAddresses(node: Libp2p, { bootstrap }: HostOptions): Promise<Multiaddr[]> {
  // The peer store throws for a peer that it does not know.
  const ownEntry = await node.peerStore.get(node.peerId).catch(() => undefined)

  const stored = ownEntry?.addresses.map(({ multiaddr }) => multiaddr) ?? []

  const self = plainPeerId(node.peerId)
  const configured = bootstrap.map(parseAddress).filter((address) => peerOfAddress(address) === self)

  return [...stored, ...configured]
}

export async function findPeer(node: Libp2p, peer: PeerId, { signal }: Abortable = {}): Promise<KnownPeer | undefined> {
  const id = libp2pPeerId(peer)

  // The peer store throws for a peer that it does not know.
  const stored = await node.peerStore.get(id).catch(() => undefined)
  const storedAddresses = stored?.addresses.map(({ multiaddr }) => multiaddr) ?? []

  const knownAddresses = withoutLoopback(storedAddresses)
  const found = knownAddresses.length > 0 ? knownAddresses : await addressesInDht(node, id, { signal })
  if (found.length === 0 && !stored) return undefined

  const addresses = [...new Set(found.slice(0, limits.addressesPerPeerMax).map(bareAddress))]
  return { peer, addresses, protocols: stored?.protocols ?? [] }
}

async function addressesInDht(node: Libp2p, id: ReturnType<typeof libp2pPeerId>, { signal }: Abortable) {
  try {
    const found = await node.peerRouting.findPeer(id, signal ? { signal } : {})
    return found.multiaddrs
  } catch {
    signal?.throwIfAborted()
    return []
  }
}
