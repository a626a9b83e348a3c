// Creates libp2p with potluck's modules plugged in. Where a default of libp2p would not do, a comment gives the reason.
// The *keyring* holds the secrets of a private network, so it is undefined in the open network.

import { gossipsub } from '@libp2p/gossipsub'
import { identify, identifyPush } from '@libp2p/identify'
import type { Connection, Transport } from '@libp2p/interface'
import { kadDHT } from '@libp2p/kad-dht'
import { ping } from '@libp2p/ping'
import type { Multiaddr } from '@multiformats/multiaddr'
import { createLibp2p, type Libp2pInit } from 'libp2p'
import { limits } from '../../../core/limits.ts'
import { times } from '../../../core/times.ts'
import type { DialOrder } from '../connections/dial-order.ts'
import { gossipsubParameters } from '../gossip/gossipsub-parameters.ts'
import { privateKeyOf } from '../identity.ts'
import { networkLimits, networkTimes } from '../limits.ts'
import type { Neighborhood } from '../neighborhood.ts'
import { withBackpressure } from './backpressure.ts'
import { type KadInit, withIpns } from './kads.ts'
import { leanNoise } from './lean-noise.ts'
import type { Modules, NodeDeps, NodeOptions } from './node-types.ts'
import { withOptimisticStreams } from './optimistic-negotiation.ts'
import { portMapping } from './port-mapping.ts'
import { yamuxWithWindows } from './stream-windows.ts'
import { lazyTls } from './tls.ts'
import { checkedDnsaddr, withCheckedNames, withDialOrder } from './transports.ts'

export function configureLibp2p(deps: NodeDeps, options: NodeOptions, modules: Modules) {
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
    // A copy speaks Noise too, which is preferred.
    connectionEncrypters: keyring
      ? [(components) => keyring.attach(components, ownCopy)]
      : [leanNoise({ onlooker: ownCopy }), lazyTls],
    streamMuxers: [withBackpressure(withOptimisticStreams(yamuxWithWindows()), deps)],
    connectionManager: connectionManager({ order, neighborhood }, options),
    // connections/keepalive.ts detects dead connections at less cost.
    connectionMonitor: { enabled: false },
    peerStore: keyring ? noExpiry : { ...noExpiry, addressFilter: peerStoreAddressFilter(neighborhood, transports) },
    services: servicesOf(kads, deps, { upnp }),
  })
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
    // `HandshakeLimiter` in connections/limit.ts limits these instead.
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
