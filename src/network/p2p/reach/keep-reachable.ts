// Starts the components that keep this peer reachable: reachability checks, the relay server if it can be dialed, relay
// reservations if it cannot, and pings. This file wires them to each other and to libp2p's events, and reports their
// combined status.
//
// In a "dial-back", another peer dials this one on request. The results give a "verdict" on whether it can be dialed.
// A "reservation" lets others reach this peer through a relay. A "hub" is a reachable peer that the user has
// configured.

import type { Connection, Libp2p, PeerId as Libp2pPeerId } from '@libp2p/interface'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import type { Random } from '../../../base/random.ts'
import type { Scope } from '../../../base/scope.ts'
import { runWorkers, type WorkerLoop } from '../../../base/worker.ts'
import type { ActivityDeps } from '../../../core/activities.ts'
import type { PeerId } from '../../../core/peer.ts'
import { bareAddress, isLocalAddress, isLoopbackAddress, relayOfAddress, tcpEndpoint } from '../addresses.ts'
import { Keepalive, pingOver } from '../connections/keepalive.ts'
import { machineInterfaces } from '../ip.ts'
import type { Node } from '../libp2p/node.ts'
import type { Libp2pNetwork } from '../network.ts'
import { plainPeerId } from '../peer-id.ts'
import { hopProtocol } from '../relay/messages.ts'
import { RelayRateLimit } from '../relay/rate-limit.ts'
import { requestReservation } from '../relay/reservation-request.ts'
import { Reservations } from '../relay/reservations.ts'
import { memberTerms, RelayServer, type RelayStatus, strangerTerms, type TermsOf } from '../relay/server.ts'
import { isThroughRendezvous } from '../rendezvous/transport.ts'
import { isWebSocket } from '../websocket/address.ts'
import { Autonat, serveAutonat } from './autonat.ts'
import { askDialBack, dialBackProtocol, serveDialBack } from './dial-back.ts'
import { Reachability, type ReachabilityDeps } from './reachability.ts'
import { kindOf, type Reach, type ReachFacts, troubleOf, type Verdict, whyOf } from './verdict.ts'

export interface ReachOptions {
  /** Relay even before a dial-back has succeeded. Hubs set this. */
  alwaysRelay: boolean
  /** Bytes per second that this peer relays at most; 0 is no limit. */
  relayRate: number
  /** The setting `relay.peers`: the peers that get a member's relay limits in the open network, or `all`. */
  relayPeers?: readonly string[]
  relayConnections?: number
}

export interface Reachable {
  reach(): Reach
  rateLimit: RelayRateLimit
  /** Whether this peer relays content for that one. */
  relaysFor(peer: PeerId): boolean
  /** The status of this peer's relay server. */
  relaying(): RelayStatus
  /**
   * The relays that this peer uses, and the peers that it relays for. Their connections must stay open, because a
   * reservation ends with its connection.
   */
  relayPeers(): PeerId[]
  /** For each peer that answered a dial-back with its time, how far its clock is ahead of ours. */
  clocksAheadMs(): number[]
  hubsChanged(): void
  loops: WorkerLoop[]
}

export interface ReachableDeps
  extends ActivityDeps,
    Pick<Node, 'node' | 'circuit' | 'components' | 'confirmed' | 'announce' | 'rendezvous'> {
  network: Libp2pNetwork
  /** True for a hub that the user has chosen. */
  isChosen: (peer: PeerId) => boolean
  clock: Clock
  random: Random
  log: Log
}

type Options = ReachOptions & { private: boolean }

export async function keepReachable(deps: ReachableDeps, options: Options, scope: Scope): Promise<Reachable> {
  const { node, circuit, components, clock, log } = deps
  const { registrar, transportManager, upgrader } = components

  // Serve other peers: dial them back, and relay for them.
  const dialBack = { registrar, transportManager, upgrader, interfaces: machineInterfaces, clock, log }
  const stopDialingBack = options.private ? await serveDialBack(dialBack) : await serveAutonat(dialBack)
  scope.defer(stopDialingBack)

  const rateLimit = new RelayRateLimit({ clock }, { bytesPerSecond: options.relayRate })
  const relay = relayServerOf(deps, options, rateLimit)
  scope.defer(() => relay.close())
  if (options.alwaysRelay) await relay.serve(true)

  // Find out whether this peer can be dialed. The verdict decides whether it relays, or needs relays itself.
  const reachability: Reachability = reachabilityOf(deps, options, (change) => {
    if (change.addresses) announceAddresses(deps)

    const shouldRelay = options.alwaysRelay || reachability.verdict === 'dialable'
    relay.serve(shouldRelay).catch((error) => log.warn(`could not start or stop relaying: ${sentenceOf(error)}`))
    reservations.wake()
  })
  const reservations = reservationsOf(deps, options, reachability)
  forwardEvents(node, scope, { reservations, reachability, relay })

  const keepalive = keepaliveOf(deps, reachability)
  const loops = runWorkers(scope, deps, [reachability, reservations, keepalive])

  return {
    reach: () => reachOf(deps, { verdict: reachability.verdict, results: reachability.results }, options),
    rateLimit,
    relaysFor: (peer) => isTrusted(options, peer),
    relaying: () => relay.status(),
    relayPeers: () => [...circuit.reservations.keys(), ...relay.reservedPeers()],
    hubsChanged: () => reservations.wake(),
    clocksAheadMs: () => reachability.clocksAheadMs,
    loops,
  }
}

function reachabilityOf(deps: ReachableDeps, options: Options, onChange: ReachabilityDeps['onChange']): Reachability {
  const { canDialBack, ask } = dialBackClientOf(deps, options)
  return new Reachability({
    candidates: () => candidatesOf(deps),
    connections: () => connectionsOutsideRendezvous(deps),
    canDialBack,
    ask,
    strangers: !options.private,
    confirmed: deps.confirmed,
    onChange,
    clock: deps.clock,
    log: deps.log,
  })
}

function reservationsOf(deps: ReachableDeps, options: Options, reachability: Reachability): Reservations {
  return new Reservations({
    reservations: deps.circuit.reservations,
    connections: () => connectionsOutsideRendezvous(deps),
    isRelay: (peer) => deps.network.speaks(peer, hopProtocol),
    isNeeded: () => needsRelay(deps, options, reachability.verdict),
    isChosen: (peer) => !options.private && deps.isChosen(peer),
    bridges: () => bridgesOf(deps),
    onChange: () => announceAddresses(deps),
    request: requestReservation,
    clock: deps.clock,
    random: deps.random,
    log: deps.log,
  })
}

function keepaliveOf(deps: ReachableDeps, reachability: Reachability): Keepalive<Connection> {
  return new Keepalive<Connection>({
    connections: () => deps.node.getConnections(),
    isVital: (connection) => reachability.verdict !== 'dialable' && hasReservationOn(deps, connection),
    ping: (connection, signal) => pingOver(deps, connection, signal),
    clock: deps.clock,
    log: deps.log,
  })
}

function announceAddresses(deps: ReachableDeps): void {
  deps.announce().catch((error) => deps.log.warn(`could not announce this peer's addresses: ${sentenceOf(error)}`))
}

function connectionsOutsideRendezvous({ node }: ReachableDeps): Connection[] {
  return node.getConnections().filter((connection) => !isThroughRendezvous(connection))
}

/** A private network has its own dial-back protocol. The open network uses AutoNAT. */
function dialBackClientOf(
  { node, network }: ReachableDeps,
  options: Options,
): Pick<ReachabilityDeps, 'canDialBack' | 'ask'> {
  if (options.private) {
    return {
      canDialBack: (peer) => network.speaks(peer, dialBackProtocol),
      ask: (connection, addresses, signal) => askDialBack(connection, addresses, { signal }),
    }
  }

  const autonat = new Autonat(node.peerId.toMultihash().bytes, (peer, protocol) => network.speaks(peer, protocol))
  return {
    canDialBack: (peer) => autonat.canDialBack(peer),
    ask: (connection, addresses, signal) => autonat.ask(connection, addresses, signal),
  }
}

function needsRelay(deps: ReachableDeps, options: Options, verdict: Verdict): boolean {
  if (verdict === 'unknown') return isAmongStrangers(deps, options)
  return verdict === 'undialable'
}

function hasReservationOn({ circuit }: ReachableDeps, { id }: Connection): boolean {
  return circuit.reservations.values().some(({ connection }) => connection === id)
}

/** The connected, chosen hubs that listen on WebSocket. */
function bridgesOf({ network, isChosen }: ReachableDeps): PeerId[] {
  const hasWebSocket = (addresses: readonly string[]) => addresses.some((address) => isWebSocket(multiaddr(address)))

  const bridges = network.connected().filter(({ peer, addresses }) => isChosen(peer) && hasWebSocket(addresses))
  return bridges.map(({ peer }) => peer)
}

/**
 * Whether this peer is in the open network and connected to a public peer or a chosen hub on another machine. It then
 * assumes a NAT until there is a verdict: a dial-back may take long there, and most peers are behind a NAT.
 */
function isAmongStrangers({ node, isChosen }: ReachableDeps, options: Options): boolean {
  if (options.private) return false

  const isOutside = ({ remoteAddr, remotePeer }: Connection): boolean => {
    if (!isLocalAddress(remoteAddr)) return true
    return !isLoopbackAddress(remoteAddr) && isChosen(plainPeerId(remotePeer))
  }
  return node.getConnections().some((connection) => connection.direct && isOutside(connection))
}

function reachOf(
  { node, network, circuit, components, rendezvous }: ReachableDeps,
  dialBacks: Pick<ReachFacts, 'verdict' | 'results'>,
  options: Options,
): Reach {
  const listening = listenAddressesOf(components)
  const mappings = new Set(routerMappedAddresses(components).map(bareAddress))

  // Only TCP is dialed back. For WebSocket, an inbound connection is the evidence of reachability.
  const isWebSocketOnly = listening.length > 0 && listening.every(isWebSocket)
  const provesWebSocket = ({ direction, remoteAddr }: Connection): boolean => {
    if (direction !== 'inbound' || !isWebSocket(remoteAddr)) return false
    return isWebSocketOnly || !isLocalAddress(remoteAddr)
  }

  const facts: ReachFacts = {
    verdict: isWebSocketOnly ? 'unknown' : dialBacks.verdict,
    results: dialBacks.results,
    byWebSocket: node.getConnections().some(provesWebSocket),
    listens: listening.length > 0,
    port: listening.map(tcpEndpoint).find((endpoint) => endpoint !== undefined)?.port,
    relayCount: circuit.reservations.size,
    mapped: mappings.size > 0,
    private: options.private,
    atRendezvous: rendezvous.status().state === 'ready',
    connections: node.getConnections().length,
  }

  const kind = kindOf(facts)

  return {
    kind,
    addresses: network.addresses(),
    relays: [...circuit.reservations.keys()],
    mapped: facts.mapped,
    why: whyOf(facts),
    ...(kind === 'unreachable' && { trouble: troubleOf(facts) }),
  }
}

/** Addresses that others may dial back: mapped ones, then those on which this peer listens, public ones first. */
function candidatesOf({ components }: ReachableDeps): string[] {
  const listening = listenAddressesOf(components).filter((address) => !isWebSocket(address))
  const publicOnes = listening.filter((address) => !isLocalAddress(address))
  const loopback = listening.filter(isLoopbackAddress)
  const local = listening.filter((address) => !publicOnes.includes(address) && !loopback.includes(address))

  const ordered = [...routerMappedAddresses(components), ...publicOnes, ...local, ...loopback]
  return [...new Set(ordered.map(bareAddress))]
}

function listenAddressesOf(components: ReachableDeps['components']): Multiaddr[] {
  return components.transportManager.getAddrs().filter((address) => relayOfAddress(address) === undefined)
}

function routerMappedAddresses(components: ReachableDeps['components']): Multiaddr[] {
  const all = components.addressManager.getAddressesWithMetadata()
  return all.filter(({ type }) => type === 'ip-mapping').map(({ multiaddr }) => multiaddr)
}

function isTrusted({ private: isPrivate, relayPeers = [] }: Options, peer: string): boolean {
  return isPrivate || relayPeers.includes('all') || relayPeers.includes(peer)
}

function relayServerOf(
  { components, node, clock, log }: ReachableDeps,
  options: Options,
  rateLimit: RelayRateLimit,
): RelayServer {
  const { registrar, connectionManager } = components
  const addresses = () => node.getMultiaddrs().filter((address) => relayOfAddress(address) === undefined)

  const trusted = { ...memberTerms, circuitsMax: options.relayConnections ?? memberTerms.circuitsMax }
  const terms: TermsOf = (peer) => (isTrusted(options, peer) ? trusted : strangerTerms)
  return new RelayServer({ registrar, connectionManager, addresses, rateLimit, clock, log }, terms)
}

interface Parts {
  reservations: Reservations
  reachability: Reachability
  relay: RelayServer
}

function forwardEvents(node: Libp2p, scope: Scope, { reservations, reachability, relay }: Parts): void {
  const onPeerUpdate = () => {
    reservations.wake()
    reachability.wake()
  }

  const onClose = ({ detail }: CustomEvent) => {
    reservations.lost(detail)
    reachability.wake()
  }
  const onGone = ({ detail }: CustomEvent<Libp2pPeerId>) => relay.lost(plainPeerId(detail))

  node.addEventListener('peer:identify', onPeerUpdate)
  node.addEventListener('peer:update', onPeerUpdate)
  node.addEventListener('connection:close', onClose)
  node.addEventListener('peer:disconnect', onGone)

  scope.defer(() => {
    node.removeEventListener('peer:identify', onPeerUpdate)
    node.removeEventListener('peer:update', onPeerUpdate)
    node.removeEventListener('connection:close', onClose)
    node.removeEventListener('peer:disconnect', onGone)
  })
}
