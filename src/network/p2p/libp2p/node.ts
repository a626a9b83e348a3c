// Assembles the libp2p node that potluck runs on: creates potluck's modules, hands them to libp2p, and connects them.
// A "kad" is one instance of libp2p's Kademlia DHT. The "keyring" holds the secrets of a private network, and the
// "door" is the listener for machines without them.

import type { Connection, Libp2p } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import { DialOrder } from '../connections/dial-order.ts'
import type { DhtNetwork } from '../dht/dht.ts'
import { Door } from '../door/door.ts'
import { NetError } from '../errors.ts'
import { peerIdOf } from '../identity.ts'
import { Neighborhood } from '../neighborhood.ts'
import { OwnCopy } from '../own-copy.ts'
import { Proxies } from '../proxies.ts'
import type { CircuitTransport } from '../relay/transport.ts'
import { RendezvousTransport } from '../rendezvous/transport.ts'
import { WebSocketTransport } from '../websocket/transport.ts'
import { checkInternals, type Gossip, type IdentifyServices, type Kad } from './internals.ts'
import { adjustDht, openKads, privateKads } from './kads.ts'
import type { Modules, NodeDeps, NodeOptions } from './node-types.ts'
import { hidePrivateAddresses, skipUnreadableAddresses } from './open-identify.ts'
import { skipRepeatedMerges } from './repeated-merges.ts'
import { configureLibp2p } from './settings.ts'
import { TcpTransport } from './tcp.ts'
import { createTransports, type Libp2pComponents, pushAddresses } from './transports.ts'

export interface Node {
  /** Not started yet. */
  node: Libp2p
  gossip: Gossip
  /** Runs the identify protocol again on a connection. */
  identify: (connection: Connection) => Promise<unknown>
  dhts: DhtNetwork[]
  circuit: CircuitTransport
  components: Libp2pComponents
  tcp: TcpTransport
  webSocket: WebSocketTransport
  rendezvous: RendezvousTransport
  /** Detects another machine that runs with this peer's identity. */
  ownCopy: OwnCopy
  /** Decides which addresses named by strangers may be dialed. */
  neighborhood: Neighborhood
  door: Door
  /** The addresses at which others have reached this peer. Call `announce` after changing them. */
  confirmed: Multiaddr[]
  announce(): Promise<void>
  /** Announces these addresses instead of the detected ones. An empty list restores the detected ones. */
  announceOnly(addresses: Multiaddr[]): Promise<void>
}

export async function createNode(deps: NodeDeps, options: NodeOptions): Promise<Node> {
  const { keyring } = options
  const { clock, log } = deps

  const modules = createModules(deps, options)
  const { kads, door, tcp, webSocket, rendezvous, transports, ownCopy, neighborhood } = modules
  const libp2p = await configureLibp2p(deps, options, modules)
  const node = libp2p as unknown as Libp2p

  // Registers the encrypters for the current secrets with libp2p.
  keyring?.apply()
  skipRepeatedMerges(node, clock)

  // libp2p has now created the relay transport, which has captured libp2p's internal components for us.
  const { circuit, components } = transports.made()
  ownCopy.attach(components.transportManager, () => node.getMultiaddrs())
  node.addEventListener('self:peer:update', () => ownCopy.moved())

  const services = node.services as unknown as Services
  const { gossip } = services
  const dhts = kads.map(({ protocol, datastorePrefix: prefix }) => ({ protocol, prefix, kad: services[protocol]! }))

  // Make sure that the private parts of libp2p on which potluck relies still exist, before changing them.
  const kadInstances = dhts.map(({ kad }) => kad)
  await checkInternals({ logger: libp2p.logger, upgrader: components.upgrader, kads: kadInstances, gossip, services })
  for (const dht of dhts) adjustDht({ node, neighborhood, clock, log }, dht)
  if (!keyring) {
    skipUnreadableAddresses(services)
    hidePrivateAddresses(services, neighborhood)
  }

  return {
    node,
    gossip,
    identify: (connection) => services.identify.identify(connection),
    dhts,
    circuit,
    components,
    door,
    tcp,
    webSocket,
    rendezvous,
    ownCopy,
    neighborhood,
    confirmed: transports.confirmed,
    announce: () => pushAddresses(node),
    announceOnly: (addresses) => {
      transports.announceOnly(addresses)
      return pushAddresses(node)
    },
  }
}

/** The services that settings.ts configures. Each kad is named by its protocol. */
type Services = Record<string, Kad> & IdentifyServices & { gossip: Gossip }

function createModules(deps: NodeDeps, options: NodeOptions): Modules {
  const { identity, keyring, announce = [] } = options
  const { clock, log } = deps
  const kads = keyring ? privateKads.map((kad) => ({ ...kad, clientMode: keyring.isStorage })) : openKads

  const { door, tcp, webSocket, rendezvous } = directTransports(deps, options)
  const ownCopy = new OwnCopy(deps, identity)

  // These two need each other. The dial order calls `isConnected` only later, when `transports` exists.
  const order: DialOrder = new DialOrder({ clock, isConnected: (peer) => transports.isConnected(peer) })
  const transports = createTransports(
    { order, rendezvous, clock, log },
    { self: peerIdOf(identity), private: keyring !== undefined, announce },
  )
  const neighborhood = new Neighborhood({ clock })

  return { kads, door, tcp, webSocket, rendezvous, transports, order, ownCopy, neighborhood }
}

/** Creates the transports that need no relay, and the door that they share. */
function directTransports(
  { clock, random, log }: NodeDeps,
  { identity, certificate = noCertificate, proxies = [] }: NodeOptions,
): Pick<Node, 'door' | 'tcp' | 'webSocket' | 'rendezvous'> {
  const door = new Door({ clock, log }, identity)

  const tcp = new TcpTransport({ random, door })
  const webSocket = new WebSocketTransport({
    door,
    handshakes: tcp.handshakes,
    certificate,
    proxies: new Proxies(proxies, log),
    clock,
    log,
  })
  const rendezvous = new RendezvousTransport({ door, clock, log }, identity)

  return { door, tcp, webSocket, rendezvous }
}

async function noCertificate(): Promise<never> {
  throw new NetError('LISTEN_FAILED', 'there is no certificate for TLS')
}
