// The libp2p node that potluck runs on: its modules and settings, with the reason where the default would not do.
import { gossipsub } from '@libp2p/gossipsub'
import { type Identify, identify, identifyPush } from '@libp2p/identify'
import type { Connection, Libp2p } from '@libp2p/interface'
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
import type { DhtNetwork } from '../dht/dht.ts'
import { acceptAllMultihashes } from '../dht/provider-keys.ts'
import { skipRepeatedPeers } from '../dht/repeated-peers.ts'
import { limitRoutingTable } from '../dht/routing-table.ts'
import { ipnsValidator } from '../dht/values.ts'
import { Door } from '../door/door.ts'
import { peerIdOf, privateKeyOf } from '../identity.ts'
import { OwnCopy } from '../own-copy.ts'
import type { CircuitTransport } from '../relay/transport.ts'
import { RendezvousTransport } from '../rendezvous/transport.ts'
import type { Keyring } from '../secrets/keyring.ts'
import { withBackpressure } from './backpressure.ts'
import type { TableDatastore } from './datastore.ts'
import { checkInternals, type Gossip, type Kad } from './internals.ts'
import { leanNoise } from './lean-noise.ts'
import { withOptimisticStreams } from './optimistic-negotiation.ts'
import { portMapping } from './port-mapping.ts'
import { skipRepeatedMerges } from './repeated-merges.ts'
import { yamuxWithWindows } from './stream-windows.ts'
import { TcpTransport } from './tcp.ts'
import { createTransports, type Libp2pComponents, pushAddresses, tcpWithDialOrder } from './transports.ts'

export interface NodeOptions {
  identity: Uint8Array
  listen: string[]
  /** Of a private network; undefined in the open one. */
  keyring: Pick<Keyring, 'isStorage' | 'attach' | 'apply'> | undefined
  /** Whether to ask a router to map a port. */
  upnp?: boolean | undefined
  /** Multiaddrs to tell others instead of those that were found; none if empty. */
  announce?: readonly string[] | undefined
  version?: string
  connectionsMax?: number
}

export interface Node {
  /** Not started yet. */
  node: Libp2p
  gossip: Gossip
  /** Asks a peer again what it speaks. */
  identify: (connection: Connection) => Promise<unknown>
  dhts: DhtNetwork[]
  circuit: CircuitTransport
  components: Libp2pComponents
  tcp: TcpTransport
  rendezvous: RendezvousTransport
  ownCopy: OwnCopy
  door: Door
  /** Where others have reached this peer; after a change `announce` tells everybody. */
  confirmed: Multiaddr[]
  announce(): Promise<void>
  /** Has others told these from now on instead of those that were found; none: those that were found. */
  announceOnly(addresses: Multiaddr[]): Promise<void>
}

export async function createNode(
  deps: { datastore: TableDatastore; signer: Signer; clock: Clock; random: Random; log: Log },
  options: NodeOptions,
): Promise<Node> {
  const { identity, listen, keyring, upnp = false, announce = [], version = 'unreleased' } = options
  const { datastore } = deps
  const kads = keyring ? privateKads.map((kad) => ({ ...kad, clientMode: keyring.isStorage })) : openKads
  const door = new Door(deps, identity)
  const tcp = new TcpTransport({ ...deps, door })
  const rendezvous = new RendezvousTransport({ ...deps, door }, identity)
  const ownCopy = new OwnCopy(deps, identity)
  const order: DialOrder = new DialOrder({ clock: deps.clock, isConnected: (peer) => transports.isConnected(peer) })
  const transports = createTransports(
    { ...deps, order, rendezvous },
    { self: peerIdOf(identity), private: keyring !== undefined, announce },
  )
  const node = await createLibp2p({
    start: false,
    privateKey: privateKeyOf(identity),
    nodeInfo: { name: 'potluck', version, userAgent: `potluck/${version}` },
    addresses: { listen, announceFilter: transports.announced },
    datastore,
    transports: [tcpWithDialOrder(order, tcp), transports.transport, (components) => rendezvous.attach(components)],
    connectionEncrypters: [
      keyring ? (components) => keyring.attach(components, ownCopy) : leanNoise({ onlooker: ownCopy }),
    ],
    streamMuxers: [withBackpressure(withOptimisticStreams(yamuxWithWindows()), deps)],
    connectionManager: connectionManager(order, options.connectionsMax ?? limits.connectionsMax),
    // connections/keepalive.ts does this at less cost.
    connectionMonitor: { enabled: false },
    // An address counts from when it was first seen and is not renewed, so by default a server of the DHT forgets the
    // addresses of a provider after an hour, though it is connected. The datastore bounds what is kept instead.
    peerStore: { maxAddressAge: Number.POSITIVE_INFINITY, maxPeerAge: Number.POSITIVE_INFINITY },
    services: servicesOf(kads, deps, { upnp }),
  })
  keyring?.apply()
  skipRepeatedMerges(node as unknown as Libp2p, deps.clock)
  const { circuit, components } = transports.made()
  ownCopy.attach(components.transportManager, () => node.getMultiaddrs())
  node.addEventListener('self:peer:update', () => ownCopy.moved())
  const services = node.services as unknown as Record<string, Kad> & { gossip: Gossip; identify: Identify }
  const { gossip } = services
  const dhts = kads.map(({ protocol, datastorePrefix: prefix }) => ({ protocol, prefix, kad: services[protocol]! }))
  await checkInternals({ logger: node.logger, upgrader: components.upgrader, kads: dhts.map(({ kad }) => kad), gossip })
  for (const { kad } of dhts) {
    acceptAllMultihashes(kad.rpc)
    skipRepeatedPeers(kad.network, deps.clock)
    if (keyring) limitRoutingTable({ node: node as unknown as Libp2p, clock: deps.clock }, kad)
  }
  return {
    node: node as unknown as Libp2p,
    gossip,
    identify: (connection) => services.identify.identify(connection),
    dhts,
    circuit,
    components,
    tcp,
    rendezvous,
    ownCopy,
    door,
    confirmed: transports.confirmed,
    announce: () => pushAddresses(node as unknown as Libp2p),
    announceOnly: (addresses) => {
      transports.tell(addresses)
      return pushAddresses(node as unknown as Libp2p)
    },
  }
}

function servicesOf(
  kads: KadInit[],
  deps: Parameters<typeof withIpns>[1] & { clock: Clock; log: Log },
  { upnp }: { upnp: boolean },
) {
  return {
    identify: identify({ timeout: times.identifyMs }),
    identifyPush: identifyPush({ timeout: times.identifyMs }),
    ping: ping(pingOptions),
    gossip: gossipsub(gossipOptions),
    ...(upnp && { portMapping: portMapping(deps) }),
    ...Object.fromEntries(kads.map((init) => [init.protocol, kadDHT(withIpns(init, deps))])),
  }
}

function connectionManager(order: DialOrder, most: number): NonNullable<Libp2pInit['connectionManager']> {
  return {
    // libp2p would refuse newcomers when it is full: connections/limit.ts closes the least useful connection instead.
    maxConnections: most + limits.handshakesMax,
    inboundConnectionThreshold: limits.connectionsInPerSecond,
    maxIncomingPendingConnections: Number.POSITIVE_INFINITY,
    inboundUpgradeTimeout: times.handshakeMs,
    maxPeerAddrsToDial: limits.addressesPerPeerMax,
    dialTimeout: times.dialMs,
    // Addresses of a peer are dialed one after the other: a dead one must leave time for the rest.
    addressDialTimeout: times.dialAddressMs,
    addressSorter: (a, b) => Math.sign(order.compare(a.multiaddr, b.multiaddr)) as -1 | 0 | 1,
    // AutoDialer does this, and does not give up.
    reconnectRetries: 0,
  }
}

// By default a second ping fails at once while the first waits for its answer, and a busy machine looks dead.
const pingOptions = { maxInboundStreams: limits.pingStreamsMax, maxOutboundStreams: limits.pingStreamsMax }

type KadInit = KadDHTInit & { protocol: string; datastorePrefix: string }

function withIpns(init: KadInit, deps: Parameters<typeof ipnsValidator>[0]): KadInit {
  return { ...init, validators: { ipns: ipnsValidator(deps, init.datastorePrefix) } }
}

// A query with an empty routing table ends at once: by default it hangs until a server comes. The SelfLookup worker looks
// this peer's own place up when it starts.
const anyKad = { allowQueryWithZeroPeers: true, initialQuerySelfInterval: times.neighboursRefreshMs }

// A server from the start, for peers with any address.
const localKad = { ...anyKad, clientMode: false, peerInfoMapper: passthroughMapper }

// By default a lookup follows ten disjoint paths with ten queries at once on each, as a defence against lying peers, and so
// queries every peer that it knows near the key. Members do not lie, and one path that starts with the nearest few has mostly
// found a provider after these.
const privateKads: KadInit[] = [
  {
    ...localKad,
    protocol: '/potluck/kad/1.0.0',
    datastorePrefix: '/dht',
    disjointPaths: 1,
    alpha: limits.dhtQuestionsMax,
  },
]

const openKads: KadInit[] = [
  {
    ...localKad,
    alpha: limits.openDhtQuestionsMax,
    protocol: '/ipfs/lan/kad/1.0.0',
    datastorePrefix: '/lan-dht',
    logPrefix: 'libp2p:lan-dht',
    metricsPrefix: 'libp2p_lan_dht',
  },
  // Serves once it knows a public address of its own.
  { ...anyKad, alpha: limits.openDhtQuestionsMax, protocol: '/ipfs/kad/1.0.0', datastorePrefix: '/dht' },
]

const gossipOptions = {
  allowPublishToZeroTopicPeers: true,
  fallbackToFloodsub: false,
  maxInboundDataLength: limits.gossipPacketBytesMax,
  maxOutboundBufferSize: limits.gossipQueueBytesMax,
  // Many peers on one machine, or behind one NAT, are normal here.
  scoreParams: { IPColocationFactorWeight: 0 },
}
