// The transports of the node, and the addresses that are announced. libp2p hands its components only to
// modules that it creates itself; the relay transport is one, and passes them on to the rest of potluck.

import type { Libp2p, MultiaddrResolver, Transport, Upgrader } from '@libp2p/interface'
import type { AddressManager, ConnectionManager, Registrar, TransportManager } from '@libp2p/interface-internal'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { dnsaddrResolver } from 'libp2p'
import type { Clock } from '../../../base/clock.ts'
import type { Log } from '../../../base/log.ts'
import type { PeerId } from '../../../core/peer.ts'
import { bareAddress } from '../addresses.ts'
import type { DialOrder } from '../connections/dial-order.ts'
import type { Neighborhood } from '../neighborhood.ts'
import { libp2pPeerId } from '../peer-id.ts'
import { announcedAddresses } from '../reach/announced-addresses.ts'
import { CircuitTransport } from '../relay/transport.ts'
import type { RendezvousTransport } from '../rendezvous/transport.ts'
import { isWebSocket } from '../websocket/address.ts'

/** Components that libp2p hands only to modules that it creates. */
export interface Libp2pComponents {
  registrar: Registrar
  connectionManager: ConnectionManager
  transportManager: TransportManager
  addressManager: AddressManager
  upgrader: Upgrader
}

/** Creates the relay transport's factory, and the helpers that need the components libp2p passes to that factory. */
export function createTransports(
  deps: { order: DialOrder; rendezvous: Pick<RendezvousTransport, 'addresses'>; clock: Clock; log: Log },
  options: { self: PeerId; private: boolean; announce: readonly string[] },
) {
  const { self } = options
  /** The addresses to announce instead of the detected ones, if there are any. */
  let configured = options.announce.map((address) => multiaddr(address))
  /** Set once libp2p has called `transport`. */
  let created: { circuit: CircuitTransport; components: Libp2pComponents } | undefined
  /** The addresses at which others have reached this peer. The reachability checks fill this array. */
  const confirmed: Multiaddr[] = []

  const transport = (components: Libp2pComponents): CircuitTransport => {
    const circuit = withDialOrder(deps.order, new CircuitTransport(components, deps))
    created = { circuit, components }
    return circuit
  }

  const isConnected = (peer: PeerId): boolean => {
    const connections = created?.components.connectionManager.getConnections(libp2pPeerId(peer)) ?? []
    return connections.length > 0
  }

  /** The addresses to announce, given those that libp2p would announce by itself. */
  const announced = (libp2pAddresses: Multiaddr[]): Multiaddr[] => {
    const throughRelays = created?.circuit.addresses() ?? []
    const relayed = [...throughRelays, ...deps.rendezvous.addresses()]
    if (configured.length > 0) return announcedAddresses({ believed: configured, relayed }, self)

    // libp2p announces a public address only after AutoNAT has verified it. A cluster may have no peer that can do
    // that, and WebSocket addresses are never verified, so these listen addresses are added here.
    const listenAddresses = created?.components.transportManager.getAddrs() ?? []
    const listening = options.private ? listenAddresses : listenAddresses.filter(isWebSocket)
    return announcedAddresses({ believed: libp2pAddresses, confirmed, listening, relayed }, self)
  }

  return {
    confirmed,
    /** Announces these addresses instead of the detected ones. An empty list restores the detected ones. */
    announceOnly: (addresses: Multiaddr[]) => {
      configured = addresses
    },
    made: () => created!,
    isConnected,
    transport,
    announced,
  }
}

/** Makes a transport report to `order` which addresses have worked and which have failed. */
export function withDialOrder<T extends Transport>(order: DialOrder, transport: T): T {
  const dial = transport.dial.bind(transport)

  transport.dial = async (address, options) => {
    try {
      const connection = await dial(address, options)
      order.worked(address)
      return connection
    } catch (error) {
      order.failed(address)
      throw error
    }
  }

  return transport
}

/** Makes a transport of the open network check DNS names before it dials them. */
export function withCheckedNames<T extends Transport>(neighborhood: Neighborhood, transport: T): T {
  const dial = transport.dial.bind(transport)

  transport.dial = async (address, options) => {
    neighborhood.requireRealName(address)
    const checking = { ...options, lookup: neighborhood.lookup }
    return await dial(address, checking)
  }

  return transport
}

/** The same for `/dnsaddr` names, which libp2p resolves before it chooses a transport. */
export function checkedDnsaddr(neighborhood: Neighborhood): MultiaddrResolver {
  return {
    canResolve: (named) => dnsaddrResolver.canResolve(named),
    resolve: async (named, options) =>
      neighborhood.believedBehind(named, await dnsaddrResolver.resolve(named, options)),
  }
}

// Updating this peer's own entry in the peer store makes identify push the addresses to connected peers.
export async function pushAddresses(node: Libp2p): Promise<void> {
  const multiaddrs = node.getMultiaddrs().map((address) => multiaddr(bareAddress(address)))
  await node.peerStore.patch(node.peerId, { multiaddrs })
}
