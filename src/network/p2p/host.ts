// The host is this peer's network stack: a libp2p node behind the ports of core, so that no libp2p type is exposed.
// Every handshake checks identity and network. On closing, connections that do not end within a few seconds are
// aborted.
//
// A private network admits only peers with the cluster's secrets, which the "keyring" holds. The "door" is the listener
// for machines without them. A "hub" is a reachable peer through which others connect, and the "rendezvous" is an
// optional network through which they connect without an open port. Two kinds of machine come to the door: "visitors"
// that join the cluster, and "guests" that use a shared link. Other peers forward them if they cannot dial it.

import type { Connection, Libp2p } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { Abortable } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { waitCancelled } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import { Scope } from '../../base/scope.ts'
import { runWorkers, type WorkerLoop } from '../../base/worker.ts'
import type { ActivityDeps } from '../../core/activities.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import type { Admission, Network, Signer, Table } from '../../core/ports.ts'
import type { Envelopes } from '../../core/rights.ts'
import { times } from '../../core/times.ts'
import { bareAddress, dialableAddresses, isAddress, parseAddress, peerOfAddress, withoutLoopback } from './addresses.ts'
import { AutoDialer } from './connections/auto-dial.ts'
import { closeIdleConnections } from './connections/close-idle.ts'
import { limitConnections } from './connections/limit.ts'
import { Libp2pDht } from './dht/dht.ts'
import { SelfLookup } from './dht/self-lookup.ts'
import type { Door } from './door/door.ts'
import { forwardGuests, forwardVisitors } from './door/forward.ts'
import { envelopesOf } from './envelopes.ts'
import { NetError } from './errors.ts'
import { listenFailure } from './failures.ts'
import { GossipBroadcast } from './gossip/broadcast.ts'
import { gossipHeartbeat } from './gossip/heartbeat.ts'
import { reopenGossipStreams } from './gossip/reopen-streams.ts'
import { peerIdOf } from './identity.ts'
import { TableDatastore } from './libp2p/datastore.ts'
import { createNode, type Node } from './libp2p/node.ts'
import { networkLimits } from './limits.ts'
import { LocalDiscovery, servicesOf } from './local-discovery.ts'
import type { Neighborhood } from './neighborhood.ts'
import { Libp2pNetwork } from './network.ts'
import { libp2pPeerId, plainPeerId, remotePeerOf } from './peer-id.ts'
import { startPunching } from './punch/puncher.ts'
import { announcedAddresses } from './reach/announced-addresses.ts'
import { keepReachable, type Reachable, type ReachOptions } from './reach/keep-reachable.ts'
import type { Reach } from './reach/verdict.ts'
import type { RelayRateLimit } from './relay/rate-limit.ts'
import type { RelayStatus } from './relay/server.ts'
import type { RendezvousStatus } from './rendezvous/transport.ts'
import { Keyring, noAdmission } from './secrets/keyring.ts'
import type { Secrets } from './secrets/secrets.ts'
import { Ed25519Signer } from './signer.ts'
import type { ReadCertificate } from './websocket/listener.ts'

export interface HostDeps extends ActivityDeps {
  clock: Clock
  random: Random
  log: Log
  /** Where libp2p keeps what it knows about other peers, and the records that it keeps for the DHT. */
  datastore: Table
  /** Registers protocols before the first connection. */
  beforeStart?: (network: Network) => Promise<unknown>
}

export interface HostOptions {
  /** A private key from `newIdentity`. */
  identity: Uint8Array
  /** Multiaddrs; port 0 takes a free one. */
  listen: string[]
  /** Multiaddrs of peers to stay connected to. */
  bootstrap: string[]
  /** A private network is that of the cluster with these secrets; the open one is that of IPFS. */
  network: { kind: 'private'; secrets: Secrets } | { kind: 'open' }
  /** Whether to look for peers on the local network by multicast DNS. */
  mdns: boolean
  /** Whether to ask the router to map a port to this peer. Off by default. */
  upnp?: boolean
  /** Multiaddrs to announce instead of the detected ones. */
  announce?: readonly string[]
  /** The `rendezvous` setting. Off by default, and always off in the open network. */
  rendezvous?: string
  /** How this peer relays for others. By default it does so once it is reachable, without a rate limit. */
  relay?: ReachOptions
  /** Defaults to `networkLimits.connectionsMax`. */
  connectionsMax?: number
  /** Reads the TLS certificate for listening on `/tls/ws`. */
  certificate?: ReadCertificate
  /** IP addresses or networks of trusted reverse proxies. */
  proxies?: readonly string[]
  /** The potluck version that identify reports to other peers. */
  version?: string
}

export interface HostStatus {
  listening: string[]
  connections: number
  dhtServers: number
  relaying: RelayStatus
  /** Bootstrap addresses that do not answer. */
  unreached: string[]
  /** The addresses in `unreached` whose peers refuse us because they have a different secret. */
  refusing: string[]
  /** For each peer that has reported its time, how far its clock is ahead of ours. */
  clocksAheadMs: number[]
  rendezvous: RendezvousStatus
}

export interface KnownPeer extends PeerInfo {
  /** The protocols that identify reported. Empty for a peer that has never been connected. */
  protocols: string[]
}

export interface Host extends AsyncDisposable {
  readonly network: Network
  readonly dht: Libp2pDht
  readonly broadcast: GossipBroadcast
  readonly signer: Signer
  readonly envelopes: Envelopes
  /** Services for machines that have no cluster key. */
  readonly door: Pick<Door, 'handle' | 'receive'>
  /** Limits everything that this peer passes on for others. */
  readonly relayRate: Pick<RelayRateLimit, 'take'>
  readonly admission: Admission
  /** Only in the open network. */
  readonly neighborhood?: Neighborhood | undefined
  /** All valid access tokens for a hub's index, the current one first. Undefined in the open network. */
  hubTokens(): string[] | undefined
  /** A peer's addresses from the peer store, or else from the DHT. Undefined if neither knows the peer. */
  findPeer(peer: PeerId, options?: Abortable): Promise<KnownPeer | undefined>
  /** Undefined in the open network. */
  secrets(): Secrets | undefined
  /** Replaces the secrets of a private network. With `only`, connections to all other peers are closed. */
  changeSecrets(secrets: Secrets, options?: { only?: readonly PeerId[] | undefined }): void
  /** Applies new settings. Throws ADDRESS_INVALID or RENDEZVOUS_UNAVAILABLE without changing anything. */
  change(options: { announce: readonly string[]; relayRate: number; rendezvous?: string }): Promise<void>
  /** Replaces the bootstrap addresses and hubs that are dialed for ever. */
  stayConnected(targets: readonly (string | PeerInfo)[]): void
  status(): HostStatus
  /** How others reach this peer. */
  reach(): Reach
  /** Calls `listen` with the location each time another machine is found running with this peer's identity. */
  onOwnCopy(listen: (place: string) => void): () => void
  /** Reports addresses at which our identity was seen. Those that are not ours are checked for a copy of this peer. */
  suspectCopyAt(addresses: string[]): void
  /** The worker loops that keep this peer reachable. */
  readonly loops: readonly WorkerLoop[]
}

/** The libp2p node with its parts, and the components that are built around it before it starts. */
interface Stack extends Node {
  /** Undefined in the open network. */
  keyring: Keyring | undefined
  network: Libp2pNetwork
  autoDialer: AutoDialer
  dht: Libp2pDht
  /** The addresses on which the node listens. */
  listening(): Multiaddr[]
}

/** The stack, and the components that are added once the node runs. */
interface StartedHost {
  stack: Stack
  signer: Signer
  envelopes: Envelopes
  broadcast: GossipBroadcast
  reachable: Reachable
  /** Closing it stops the host. */
  scope: Scope
}

/**
 * Starts the host. Throws ADDRESS_INVALID, IDENTITY_INVALID, SECRET_INVALID, PORT_IN_USE, LISTEN_FAILED.
 * Bootstrap peers are dialed in the background, so it succeeds even if none of them answers.
 */
export async function openHost(deps: HostDeps, options: HostOptions): Promise<Host> {
  const { clock, random, log, activity } = deps
  const addresses = [...options.listen, ...options.bootstrap, ...(options.announce ?? [])]
  for (const address of addresses) parseAddress(address)

  // Build the parts. Only a private network has a keyring. The scope stops the parts in reverse order.
  const keyring = keyringOf(deps, options)
  await using scope = new Scope()
  scope.defer(() => keyring?.close())

  const isPrivate = keyring !== undefined
  const datastore = TableDatastore.open({ table: deps.datastore, clock, log, activity, isPrivate })
  scope.defer(() => datastore.close())

  const signer = new Ed25519Signer(options.identity)
  const createdNode = await createNode({ datastore, signer, clock, random, log }, { ...options, keyring })
  const stack = buildStack(deps, options, createdNode, { keyring, datastore })
  const { node, network, gossip, identify, door, tcp, rendezvous, ownCopy } = stack
  scope.defer(() => rendezvous.change('off'))
  scope.defer(() => stopNode(node, clock, log))

  // Set up what must be in place for the first connection.
  if (keyring) {
    scope.use(tcp.keepSlowHandshakes(clock))
    scope.defer(forwardVisitors({ node, network, door, clock }))
    await rendezvous.begin(options.rendezvous ?? 'off')
  }

  await startPunching({ node, tcp, clock, log }, scope)
  // Another machine may run with a copy of this identity. Look for it where this identity has been before.
  ownCopy.suspect(await formerAddresses(node, options))
  await deps.beforeStart?.(network)

  await startNode(stack, options.listen)

  // Start what needs a running node.
  scope.defer(reopenGossipStreams({ node, gossip, identify, clock, log }))
  const broadcast = new GossipBroadcast({ gossip, clock, log, keyring })
  const reachable = await startReachability(deps, options, stack, scope)
  scope.defer(forwardGuests({ node, network, door, clock }, reachable))
  startConnectionWorkers(deps, options, { stack, reachable }, scope)

  const envelopes = envelopesOf(options.identity, random)
  return hostOf({ stack, signer, envelopes, broadcast, reachable, scope: scope.move() }, log)
}

/** Starts the workers that open, limit and maintain connections. */
function startConnectionWorkers(
  deps: HostDeps,
  options: HostOptions,
  { stack, reachable }: { stack: Stack; reachable: Reachable },
  scope: Scope,
): void {
  const { node, dht, gossip, ownCopy } = stack
  startAutoDialer(deps, options, stack, scope)
  startConnectionLimits(deps, options, { stack, reachable }, scope)

  const selfLookup = new SelfLookup({ dht, self: node.peerId.toMultihash().bytes, clock: deps.clock })
  runWorkers(scope, deps, [selfLookup, ownCopy, gossipHeartbeat(gossip)])
}

function buildStack(
  deps: HostDeps,
  options: HostOptions,
  createdNode: Node,
  { keyring, datastore }: { keyring: Keyring | undefined; datastore: TableDatastore },
): Stack {
  const { clock, log } = deps
  const { node, components, neighborhood, ownCopy, dhts } = createdNode

  const listening = (): Multiaddr[] => components.transportManager.getAddrs()
  // In a private network, the peer reports its listen addresses even if they are not announced.
  const network = new Libp2pNetwork({
    node,
    ownCopy,
    neighborhood,
    components,
    clock,
    log,
    ...(keyring && { listening }),
  })
  const autoDialer = autoDialerOf(deps, options, { node, network })
  const dht = new Libp2pDht({ node, network, networks: dhts, datastore, clock, log, autoDialer })

  return { ...createdNode, keyring, network, autoDialer, dht, listening }
}

function hostOf({ stack, signer, envelopes, broadcast, reachable, scope }: StartedHost, log: Log): Host {
  const { node, keyring, network, dht, door, rendezvous, ownCopy } = stack

  return {
    network,
    dht,
    broadcast,
    signer,
    envelopes,
    door,
    relayRate: reachable.rateLimit.forGuests,
    neighborhood: keyring ? undefined : stack.neighborhood,
    admission: keyring ?? noAdmission,
    hubTokens: () => keyring?.hubTokens(),
    findPeer: (peer, options) => findPeer(node, peer, options),
    secrets: () => keyring?.secrets,
    changeSecrets: (secrets, { only } = {}) => changeSecrets(stack, log, { secrets, only }),
    change: async ({ announce, relayRate, rendezvous: setting }) => {
      const addresses = announce.map(parseAddress)
      if (keyring && setting) await rendezvous.change(setting)

      await stack.announceOnly(addresses)
      reachable.rateLimit.bytesPerSecond = relayRate
    },
    status: () => statusOf(stack, reachable),
    stayConnected: (targets) => {
      const hasNewTarget = stayConnected(stack, targets)
      if (hasNewTarget) reachable.hubsChanged()
    },
    reach: reachable.reach,
    onOwnCopy: (listen) => ownCopy.onDetected(listen),
    suspectCopyAt: (addresses) => ownCopy.suspect(dialableAddresses(network.self, addresses)),
    loops: reachable.loops,
    [Symbol.asyncDispose]: () => scope.close(),
  }
}

/**
 * Starts the node. Throws unless it listens on every address, except plain TCP over IPv6, which the default settings
 * include and a machine may lack.
 */
async function startNode({ node, components, webSocket }: Node, listen: string[]): Promise<void> {
  requireTransportsFor(listen, components)

  const sharedPort = sharedPortIn(listen)
  if (sharedPort)
    throw new NetError('LISTEN_FAILED', `could not listen twice on ${sharedPort}: give WebSocket a port of its own`)

  try {
    await node.start()
    if (webSocket.failure) throw webSocket.failure.error
  } catch (error) {
    const { failure } = webSocket
    throw failure ? listenFailure(failure.error, [failure.address]) : listenFailure(error, listen)
  }
}

function requireTransportsFor(listen: readonly string[], { transportManager }: Node['components']): void {
  const transports = transportManager.getTransports()
  const hasTransport = (text: string): boolean =>
    transports.some((transport) => transport.listenFilter([parseAddress(text)]).length > 0)

  const unserved = listen.find((text) => !hasTransport(text))
  if (unserved)
    throw new NetError(
      'LISTEN_FAILED',
      `could not listen on ${unserved}: potluck listens only on IP addresses with TCP ports, optionally with /ws or /tls/ws`,
    )
}

/** The first host and fixed TCP port that two different addresses have in common. */
function sharedPortIn(addresses: readonly string[]): string | undefined {
  const addressByPort = new Map<string, string>()

  for (const address of addresses) {
    // Everything up to and including the TCP port, unless that is 0, which takes any free port.
    const port = /^.*\/tcp\/[1-9]\d*/.exec(address)?.[0]
    if (!port) continue

    const earlier = addressByPort.get(port)
    if (earlier !== undefined && earlier !== address) return port
    addressByPort.set(port, address)
  }
  return undefined
}

function keyringOf(deps: HostDeps, { network, identity, bootstrap }: HostOptions): Keyring | undefined {
  if (network.kind === 'open') return undefined

  const bootstrapPeers = bootstrap.flatMap((address) => peerOfAddress(parseAddress(address)) ?? [])
  return new Keyring(deps, { self: peerIdOf(identity), secrets: network.secrets, bootstrap: bootstrapPeers })
}

function changeSecrets(
  { node, keyring, dhts }: Stack,
  log: Log,
  { secrets, only }: { secrets: Secrets; only: readonly PeerId[] | undefined },
): void {
  if (!keyring) return

  const wasStorage = keyring.isStorage
  keyring.change(secrets)
  if (only) closeOthers(node, new Set(only))
  if (keyring.isStorage === wasStorage) return

  // A storage machine keeps only encrypted content. It must not serve the DHT, whose records name plain content.
  const mode = keyring.isStorage ? 'client' : 'server'
  for (const { kad } of dhts) {
    kad.setMode(mode).catch((error: unknown) => log.warn(`cannot change the mode of the DHT: ${sentenceOf(error)}`))
  }
}

function statusOf({ keyring, network, dht, autoDialer, rendezvous }: Stack, reachable: Reachable): HostStatus {
  return {
    listening: network.addresses(),
    connections: network.connected().length,
    dhtServers: dht.size(),
    relaying: reachable.relaying(),
    unreached: autoDialer.unreached(),
    // Report no refusals in the open network. It has no secret, and a peer that hangs up there may just be busy.
    refusing: keyring ? autoDialer.refusing() : [],
    clocksAheadMs: reachable.clocksAheadMs(),
    rendezvous: rendezvous.status(),
  }
}

/**
 * The addresses that this identity had when it last ran, possibly on another machine, and any bootstrap addresses with
 * this peer's own PeerId.
 */
async function formerAddresses(node: Libp2p, { bootstrap }: HostOptions): Promise<Multiaddr[]> {
  // The peer store throws for a peer that it does not know.
  const ownEntry = await node.peerStore.get(node.peerId).catch(() => undefined)

  const stored = ownEntry?.addresses.map(({ multiaddr }) => multiaddr) ?? []

  const self = plainPeerId(node.peerId)
  const configured = bootstrap.map(parseAddress).filter((address) => peerOfAddress(address) === self)

  return [...stored, ...configured]
}

async function findPeer(node: Libp2p, peer: PeerId, { signal }: Abortable = {}): Promise<KnownPeer | undefined> {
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

function closeOthers(node: Libp2p, kept: ReadonlySet<PeerId>): void {
  for (const connection of node.getConnections()) {
    if (kept.has(remotePeerOf(connection))) continue
    connection.abort(new NetError('OTHER_NETWORK', 'the remote peer is not a recipient of the new cluster secret'))
  }
}

/** Starts finding out how others can reach this peer, and using or offering relays accordingly. */
function startReachability(deps: HostDeps, options: HostOptions, stack: Stack, scope: Scope): Promise<Reachable> {
  const { clock, random, log, activity } = deps
  const { node, network, circuit, components, confirmed, announce, rendezvous, autoDialer, keyring } = stack
  const isChosenHub = (peer: PeerId): boolean => autoDialer.isHub(peer)
  const relay = options.relay ?? { alwaysRelay: false, relayRate: 0 }

  return keepReachable(
    {
      node,
      network,
      circuit,
      components,
      confirmed,
      announce,
      rendezvous,
      isChosen: isChosenHub,
      clock,
      random,
      log,
      activity,
    },
    { ...relay, private: keyring !== undefined },
    scope,
  )
}

function startConnectionLimits(
  { clock, log, activity }: HostDeps,
  options: HostOptions,
  { stack, reachable }: { stack: Stack; reachable: Reachable },
  scope: Scope,
): void {
  const { node, network, gossip, dhts, autoDialer, keyring } = stack

  const protectedPeers = (): Set<PeerId> => {
    const members = keyring?.provenPeers() ?? []
    return new Set([...autoDialer.bootstrapPeers(), ...reachable.relayPeers(), ...members])
  }
  const isUseful = (connection: Connection) => network.wasUseful(connection)
  limitConnections({ node, most: options.connectionsMax, protectedPeers, isUseful, clock }, scope)

  if (keyring) closeIdleConnections({ node, gossip, dhts, autoDialer, reachable, clock, log, activity }, scope)
}

function startLocalDiscovery(deps: HostDeps, stack: Stack, onPeer: (info: PeerInfo) => void, scope: Scope): void {
  const { clock, random, log } = deps
  const { network, ownCopy, keyring, listening } = stack
  const isConnected = (peer: PeerId): boolean => network.connected().some((other) => other.peer === peer)

  const discovery = new LocalDiscovery({
    services: () => servicesOf(keyring?.keyIds()),
    addresses: () => announcedAddresses({ listening: listening() }, network.self).map(String),
    onFound(info) {
      if (info.peer === network.self) ownCopy.suspect(dialableAddresses(info.peer, info.addresses))
      else if (!isConnected(info.peer)) onPeer(info)
    },
    clock,
    random,
    log,
  })
  runWorkers(scope, deps, [scope.use(discovery)])
}

/** True if there is a new target. The user has chosen them, so their DNS names may stand for private addresses. */
function stayConnected({ neighborhood, autoDialer }: Stack, targets: readonly (string | PeerInfo)[]): boolean {
  const addresses = targets.flatMap((target) => (typeof target === 'string' ? target : target.addresses))
  for (const address of addresses.filter(isAddress)) neighborhood.trust(parseAddress(address))

  return autoDialer.stayConnected(targets)
}

function autoDialerOf(
  { clock, random, log }: HostDeps,
  options: HostOptions,
  { node, network }: Pick<Stack, 'node' | 'network'>,
): AutoDialer {
  const isPrivate = options.network.kind === 'private'
  const connectionsWanted = isPrivate ? networkLimits.connectionsWantedPrivate : networkLimits.connectionsWanted

  const onOtherNetwork = (peer: PeerId): void => {
    node.peerStore.delete(libp2pPeerId(peer)).catch(removedAtNextDial)
  }

  return new AutoDialer(
    { network, clock, random, log, onOtherNetwork },
    { bootstrap: options.bootstrap, connectionsWanted },
  )
}

/** If the entry of a peer in another network stays in the peer store, the next dial is refused and removes it. */
function removedAtNextDial(): void {}

function startAutoDialer(deps: HostDeps, options: HostOptions, stack: Stack, scope: Scope): void {
  const { node, autoDialer } = stack
  const [loop] = runWorkers(scope, deps, [autoDialer]) as [WorkerLoop]

  const onDiscovered = (id: { toString(): string }, addresses: string[]): void => {
    const isNew = autoDialer.found({ peer: plainPeerId(id), addresses })
    if (isNew) loop.wake()
  }
  const onLocalPeer = (info: PeerInfo): void => {
    const hasNewAddresses = autoDialer.moved(info)
    if (hasNewAddresses) loop.wake()
  }

  if (options.mdns) startLocalDiscovery(deps, stack, onLocalPeer, scope)

  node.addEventListener('peer:discovery', ({ detail }) => {
    // Ignore a peer without addresses. A failed dial creates a peer store entry, which libp2p reports as a discovery.
    if (detail.multiaddrs.length > 0) onDiscovered(detail.id, detail.multiaddrs.map(bareAddress))
  })
  node.addEventListener('peer:connect', ({ detail }) => {
    autoDialer.connected(plainPeerId(detail))
    loop.wake()
  })
  node.addEventListener('peer:disconnect', ({ detail }) => {
    autoDialer.disconnected(plainPeerId(detail))
    loop.wake()
  })

  discoverSavedPeers(stack, deps.log, (id) => onDiscovered(id, []))
}

/** Reports, in the background, the peers that the peer store knows from earlier runs. */
function discoverSavedPeers({ node, keyring }: Stack, log: Log, onPeer: (id: { toString(): string }) => void): void {
  void node.peerStore.all({ limit: networkLimits.discoveredMax }).then(
    (peers) => {
      for (const { id, protocols } of peers) {
        // In the open network, a peer that was never connected is only hearsay.
        const wasConnected = protocols.length > 0
        if (keyring || wasConnected) onPeer(id)
      }
    },
    (error) => log.warn(`the saved list of peers could not be read: ${sentenceOf(error)}`),
  )
}

/** The network's part of the time in which the whole peer must stop. */
const stopTimeShare = 0.6

// libp2p closes every connection and waits for the other side; those that take too long are aborted.
async function stopNode(node: Libp2p, clock: Clock, log: Log): Promise<void> {
  const limit = new AbortController()
  const stopping = node.stop()

  const timeout = sleep(clock, times.stopMs * stopTimeShare, limit.signal).catch(waitCancelled)
  await Promise.race([stopping, timeout]).catch((error) =>
    log.debug(`could not stop the network cleanly: ${sentenceOf(error)}`),
  )

  limit.abort()
  for (const connection of node.getConnections()) connection.abort(new Error('this peer is stopping'))
}
