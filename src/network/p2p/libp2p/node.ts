// The libp2p node that potluck runs on: its modules and settings, with the reason where the default would not do.
// A "kad" is one instance of libp2p's Kademlia DHT. The "keyring" holds the secrets of a private network, and the
// "door" is the listener for machines without them.

import { gossipsub } from '@libp2p/gossipsub'
import { type Identify, identify, identifyPush } from '@libp2p/identify'
import type { Connection, Libp2p, Transport } from '@libp2p/interface'
import { type KadDHTInit, kadDHT, passthroughMapper } from '@libp2p/kad-dht'
import { ping } from '@libp2p/ping'
import type { Multiaddr } from '@multiformats/multiaddr'
import { createLibp2p, type Libp2pInit } from 'libp2p'
import type { Clock } from '../../../base/clock.ts'
import type { Log } from '../../../base/log.ts'
import type { Random } from '../../../base/random.ts'
import { limits } from '../../../core/limits.ts'
import type { Signer } from '../../../core/ports.ts'
import { times } from '../../../core/times.ts'
import { DialOrder } from '../connections/dial-order.ts'
import { type DhtNetwork, privateDhtProtocol } from '../dht/dht.ts'
import { fitToOpenNetwork, lanDhtProtocol } from '../dht/open-dht.ts'
import { acceptAllMultihashes } from '../dht/provider-keys.ts'
import { skipRepeatedPeers } from '../dht/repeated-peers.ts'
import { limitRoutingTable } from '../dht/routing-table.ts'
import { ipnsValidator } from '../dht/values.ts'
import { Door } from '../door/door.ts'
import { NetError } from '../errors.ts'
import { gossipsubParameters } from '../gossip/gossipsub-parameters.ts'
import { peerIdOf, privateKeyOf } from '../identity.ts'
import { networkLimits, networkTimes } from '../limits.ts'
import { Neighborhood } from '../neighborhood.ts'
import { OwnCopy } from '../own-copy.ts'
import { Proxies } from '../proxies.ts'
import type { CircuitTransport } from '../relay/transport.ts'
import { RendezvousTransport } from '../rendezvous/transport.ts'
import type { Keyring } from '../secrets/keyring.ts'
import type { ReadCertificate } from '../websocket/listener.ts'
import { WebSocketTransport } from '../websocket/transport.ts'
import { withBackpressure } from './backpressure.ts'
import type { TableDatastore } from './datastore.ts'
import { checkInternals, type Gossip, type Kad } from './internals.ts'
import { leanNoise } from './lean-noise.ts'
import { withOptimisticStreams } from './optimistic-negotiation.ts'
import { portMapping } from './port-mapping.ts'
import { skipRepeatedMerges } from './repeated-merges.ts'
import { yamuxWithWindows } from './stream-windows.ts'
import { TcpTransport } from './tcp.ts'
import {
  checkedDnsaddr,
  createTransports,
  type Libp2pComponents,
  pushAddresses,
  withCheckedNames,
  withDialOrder,
} from './transports.ts'

export interface NodeOptions {
  identity: Uint8Array
  listen: string[]
  /** The keys of the private network; undefined in the open network. */
  keyring: Pick<Keyring, 'isStorage' | 'attach' | 'apply'> | undefined
  /** Whether to ask a router to map a port. */
  upnp?: boolean | undefined
  /** Multiaddrs to announce instead of the detected ones. Ignored if empty. */
  announce?: readonly string[] | undefined
  version?: string
  connectionsMax?: number
  certificate?: ReadCertificate
  proxies?: readonly string[]
}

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

interface NodeDeps {
  datastore: TableDatastore
  signer: Signer
  clock: Clock
  random: Random
  log: Log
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

  // Make sure that the private parts of libp2p on which potluck relies still exist, before changing the DHTs.
  const kadInstances = dhts.map(({ kad }) => kad)
  await checkInternals({ logger: libp2p.logger, upgrader: components.upgrader, kads: kadInstances, gossip })
  for (const dht of dhts) adjustDht({ node, neighborhood, clock, log }, dht)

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

/** The services that `servicesOf` configures. Each kad is named by its protocol. */
type Services = Record<string, Kad> & { gossip: Gossip; identify: Identify }

/** The parts of potluck that are plugged into libp2p. */
interface Modules extends Pick<Node, 'door' | 'tcp' | 'webSocket' | 'rendezvous' | 'ownCopy' | 'neighborhood'> {
  kads: KadInit[]
  /**
   * The relay transport's factory, the filter for announced addresses, and `made`, which returns libp2p's components
   * once libp2p has called that factory.
   */
  transports: ReturnType<typeof createTransports>
  order: DialOrder
}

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

function configureLibp2p(deps: NodeDeps, options: NodeOptions, modules: Modules) {
  const { datastore } = deps
  const { identity, listen, keyring, upnp = false, version = 'unreleased' } = options
  const { kads, tcp, webSocket, rendezvous, transports, order, ownCopy, neighborhood } = modules
  const { transport: createRelayTransport, announced: addressesToAnnounce } = transports

  const withDialRules = (transport: Transport): Transport => {
    const checked = keyring ? transport : withCheckedNames(neighborhood, transport)
    return withDialOrder(order, checked)
  }

  return createLibp2p({
    start: false,
    privateKey: privateKeyOf(identity),
    nodeInfo: { name: 'potluck', version, userAgent: `potluck/${version}` },
    addresses: { listen, announceFilter: addressesToAnnounce },
    datastore,
    transports: [
      (components) => withDialRules(tcp.attach(components)),
      () => withDialRules(webSocket),
      createRelayTransport,
      (components) => rendezvous.attach(components),
    ],
    // `ownCopy` observes the handshakes, to notice another machine with this peer's identity.
    connectionEncrypters: [
      keyring ? (components) => keyring.attach(components, ownCopy) : leanNoise({ onlooker: ownCopy }),
    ],
    streamMuxers: [withBackpressure(withOptimisticStreams(yamuxWithWindows()), deps)],
    connectionManager: connectionManager({ order, neighborhood }, options),
    // connections/keepalive.ts detects dead connections at less cost.
    connectionMonitor: { enabled: false },
    peerStore: keyring ? noExpiry : { ...noExpiry, addressFilter: peerStoreAddressFilter(neighborhood, transports) },
    services: servicesOf(kads, deps, { upnp }),
  })
}

function adjustDht(deps: { node: Libp2p; neighborhood: Neighborhood; clock: Clock; log: Log }, dht: DhtNetwork): void {
  acceptAllMultihashes(dht.kad.rpc)

  if (dht.protocol === privateDhtProtocol) {
    skipRepeatedPeers(dht.kad.network, deps.clock)
    limitRoutingTable(deps, dht.kad)
  } else {
    fitToOpenNetwork(deps, dht)
  }
}

// libp2p measures an address's age from when it was first seen, so by default a DHT server forgets a provider's
// addresses after an hour even while it is connected. The datastore limits the number of peers instead.
const noExpiry = { maxAddressAge: Number.POSITIVE_INFINITY, maxPeerAge: Number.POSITIVE_INFINITY }

/** Keeps the private addresses of a connected stranger out of the peer store, from which they would be dialed later. */
function peerStoreAddressFilter(
  neighborhood: Neighborhood,
  transports: Modules['transports'],
): (peer: Connection['remotePeer'], address: Multiaddr) => boolean {
  return (peer, address) => {
    const connections = transports.made().components.connectionManager.getConnections(peer)
    if (connections.length === 0) return true

    // Whether an address may be dialed depends on where the peer that named it connects from.
    const connectsFrom = connections.map(({ remoteAddr }) => remoteAddr)
    return neighborhood.believes(address, connectsFrom)
  }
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

function servicesOf(kads: KadInit[], deps: NodeDeps, { upnp }: { upnp: boolean }) {
  return {
    identify: identify({ timeout: networkTimes.identifyMs }),
    identifyPush: identifyPush({ timeout: networkTimes.identifyMs }),
    ping: ping(pingOptions),
    gossip: gossipsub(gossipsubParameters),
    ...(upnp && { portMapping: portMapping(deps) }),
    ...Object.fromEntries(kads.map((init) => [init.protocol, kadDHT(withIpns(init, deps))])),
  }
}

function connectionManager(
  { order, neighborhood }: { order: DialOrder; neighborhood: Neighborhood },
  { keyring, connectionsMax = networkLimits.connectionsMax }: NodeOptions,
): NonNullable<Libp2pInit['connectionManager']> {
  return {
    ...(!keyring && { resolvers: { dnsaddr: checkedDnsaddr(neighborhood) } }),
    // libp2p refuses new connections at its limit, so set that higher than ours. At our limit, connections/limit.ts
    // closes the least useful connection instead.
    maxConnections: connectionsMax + networkLimits.handshakesMax,
    inboundConnectionThreshold: networkLimits.connectionsInPerSecond,
    maxIncomingPendingConnections: Number.POSITIVE_INFINITY,
    inboundUpgradeTimeout: networkTimes.slowHandshakeMs,
    inboundStreamProtocolNegotiationTimeout: networkTimes.slowHandshakeMs,
    outboundStreamProtocolNegotiationTimeout: networkTimes.slowHandshakeMs,
    maxPeerAddrsToDial: limits.addressesPerPeerMax,
    dialTimeout: times.dialMs,
    // Addresses of a peer are dialed one after the other: a dead one must leave time for the rest.
    addressDialTimeout: networkTimes.dialAddressMs,
    addressSorter: (a, b) => Math.sign(order.compare(a.multiaddr, b.multiaddr)) as -1 | 0 | 1,
    // AutoDialer reconnects instead.
    reconnectRetries: 0,
  }
}

// Allow concurrent pings. By default a second ping fails at once while the first waits for its answer, which makes a
// busy machine look dead.
const pingOptions = {
  maxInboundStreams: networkLimits.pingStreamsMax,
  maxOutboundStreams: networkLimits.pingStreamsMax,
}

type KadInit = KadDHTInit & { protocol: string; datastorePrefix: string }

function withIpns(init: KadInit, deps: NodeDeps): KadInit {
  return { ...init, validators: { ipns: ipnsValidator(deps, init.datastorePrefix) } }
}

// A query with an empty routing table ends at once; by default it would hang until a server appears. kad-dht's first
// self-query is postponed because the SelfLookup worker does it.
const anyKad = { allowQueryWithZeroPeers: true, initialQuerySelfInterval: networkTimes.neighboursRefreshMs }

// Acts as a DHT server from the start, and accepts peers with private as well as public addresses.
const localKad = { ...anyKad, clientMode: false, peerInfoMapper: passthroughMapper }

// By default a lookup follows ten disjoint paths with ten queries at once on each, as a defence against lying peers,
// and so queries every peer that it knows near the key. Members are trusted, so one path is enough, and its first few
// queries, to the nearest servers, usually find a provider.
const privateKads: KadInit[] = [
  {
    ...localKad,
    protocol: privateDhtProtocol,
    datastorePrefix: '/dht',
    disjointPaths: 1,
    alpha: networkLimits.dhtQuestionsMax,
  },
]

const openKads: KadInit[] = [
  {
    ...localKad,
    protocol: lanDhtProtocol,
    datastorePrefix: '/lan-dht',
    logPrefix: 'libp2p:lan-dht',
    metricsPrefix: 'libp2p_lan_dht',
  },
  // The public DHT switches to server mode once this peer has a public address.
  { ...anyKad, protocol: '/ipfs/kad/1.0.0', datastorePrefix: '/dht' },
]
