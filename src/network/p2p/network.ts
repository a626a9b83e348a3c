// The Network port over a libp2p node: connected peers, dialing, and streams as Channels. It has no queue: libp2p joins
// dials to one peer, and limits connections and streams.

import type { Connection, IdentifyResult, Libp2p, Peer, Stream } from '@libp2p/interface'
import type { TransportManager } from '@libp2p/interface-internal'
import type { Multiaddr } from '@multiformats/multiaddr'
import * as networkAdvice from '../../advice/network.ts'
import { type Abortable, abortable, withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { Listeners } from '../../base/listeners.ts'
import type { Log } from '../../base/log.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import type { Channel, Connected, HandlerOptions, Network } from '../../core/ports.ts'
import { isRendezvous } from '../../core/rendezvous.ts'
import { times } from '../../core/times.ts'
import {
  bareAddress,
  dialableAddresses,
  isLoopbackAddress,
  parseAddress,
  peerOfAddress,
  reachableFrom,
  relayOfAddress,
} from './addresses.ts'
import { StreamChannel } from './channel.ts'
import { overtake } from './connections/overtake.ts'
import { NetError } from './errors.ts'
import { dialFailure } from './failures.ts'
import { optimistic } from './libp2p/optimistic-negotiation.ts'
import { networkLimits, networkTimes } from './limits.ts'
import type { Neighborhood } from './neighborhood.ts'
import type { OwnCopy } from './own-copy.ts'
import { libp2pPeerId, plainPeerId, remotePeerOf } from './peer-id.ts'
import { announcedAddresses } from './reach/announced-addresses.ts'

/** A peer's protocols and addresses, as identify reports them. */
interface Identity {
  protocols: string[]
  addresses: Multiaddr[]
  /** A cache of `#dialableAddresses`. Many workers list the connected peers, and parsing their addresses is slow. */
  dialable?: { remoteAddr: Multiaddr; addresses: string[] }
}

interface PeerEvent {
  peer: PeerId
  connected: boolean
}

interface NetworkDeps {
  node: Libp2p
  ownCopy?: Pick<OwnCopy, 'ask'>
  neighborhood?: Neighborhood
  /**
   * Returns the listen addresses, and is given only in a private network. `addresses()` then includes them even if they
   * are not announced.
   */
  listening?: () => Multiaddr[]
  components?: { transportManager: TransportManager }
  clock: Clock
  log: Log
}

/** The protocols to propose on a new stream. If `isOptimistic`, there is one, and it is used without negotiation. */
interface Proposal {
  protocols: string[]
  isOptimistic: boolean
}

export class Libp2pNetwork implements Network {
  readonly self: PeerId
  readonly #node: Libp2p
  readonly #transports: TransportManager | undefined
  readonly #neighborhood: Neighborhood | undefined
  readonly #ownCopy: Pick<OwnCopy, 'ask'> | undefined
  readonly #listening: (() => Multiaddr[]) | undefined
  readonly #clock: Clock
  readonly #log: Log
  readonly #listeners: Listeners<PeerEvent>
  readonly #directListeners: Listeners<PeerId>
  /** Peers that have completed identify. These are exactly the peers reported to listeners as connected. */
  readonly #identified = new Map<PeerId, Identity>()
  readonly #usefulConnections = new WeakSet<Connection>()

  constructor(deps: NetworkDeps) {
    this.#listening = deps.listening
    this.#node = deps.node
    this.#transports = deps.components?.transportManager
    this.#neighborhood = deps.neighborhood
    this.#ownCopy = deps.ownCopy
    this.#clock = deps.clock
    this.#log = deps.log
    this.#listeners = new Listeners(deps.log, 'peers')
    this.#directListeners = new Listeners(deps.log, 'direct connections')
    this.self = plainPeerId(deps.node.peerId)

    this.#node.addEventListener('peer:identify', ({ detail }) => this.#onIdentify(detail))
    this.#node.addEventListener('connection:open', ({ detail }) => this.#onConnection(detail))
    this.#node.addEventListener('peer:update', ({ detail }) => this.#onUpdate(detail.peer))
    this.#node.addEventListener('peer:disconnect', ({ detail }) => this.#onDisconnect(plainPeerId(detail)))
  }

  addresses(): string[] {
    const libp2pAddresses = this.#node.getMultiaddrs()
    const listening = this.#listening?.() ?? []

    return announcedAddresses({ believed: libp2pAddresses, listening }, this.self).map(String)
  }

  connected(): Connected[] {
    // Report one connection per peer: its first direct one, or else its first relayed one.
    const reported = new Map<PeerId, Connection>()
    for (const connection of this.#node.getConnections()) {
      if (connection.status !== 'open') continue

      const peer = remotePeerOf(connection)
      const earlier = reported.get(peer)
      const isBetter = !earlier || (connection.direct && !earlier.direct)
      if (isBetter) reported.set(peer, connection)
    }

    return [...reported].map(([peer, { remoteAddr, direction, direct, rtt }]) => ({
      peer,
      addresses: this.#dialableAddresses(peer, { remoteAddr, direction }),
      remote: bareAddress(remoteAddr),
      direction: direction === 'inbound' ? 'in' : 'out',
      relayed: !direct,
      latencyMs: rtt,
      protocols: this.#identified.get(peer)?.protocols ?? [],
    }))
  }

  /** Whether a connected peer said that it speaks this protocol. */
  speaks(peer: PeerId, protocol: string): boolean {
    return this.#identified.get(peer)?.protocols.includes(protocol) ?? false
  }

  /** Whether anything that this peer asked over the connection was answered. */
  wasUseful(connection: Connection): boolean {
    return this.#usefulConnections.has(connection)
  }

  /**
   * Besides the errors of `Network.connect`, throws ADDRESS_INVALID, and OTHER_NETWORK if the peer belongs to a
   * different network.
   */
  async connect(target: string | PeerInfo, options: Abortable = {}): Promise<PeerId> {
    if (typeof target !== 'string') {
      const connection = await this.#dial(target, options)
      return await this.#waitForIdentify(connection, options)
    }

    const address = parseAddress(target)
    this.#neighborhood?.trust(address)

    if (peerOfAddress(address) === this.self) {
      // Find out whether this very process answers there, or another machine with a copy of its identity.
      const answer = await this.#ownCopy?.ask(address, options.signal)
      throw dialedSelf(target, { isCopy: answer === 'copy' })
    }

    const connection = await this.#dialAddresses([address], target, options)
    return await this.#waitForIdentify(connection, options)
  }

  async open(peer: PeerId | PeerInfo, protocols: string[], options: Abortable = {}): Promise<Channel> {
    const info = typeof peer === 'string' ? { peer, addresses: [] } : peer
    const negotiated: Proposal = { protocols, isOptimistic: false }

    const existingConnection = this.#bestConnection(libp2pPeerId(info.peer))
    const connection = await this.#dial(info, options)

    try {
      // On a connection that was just made through a relay, negotiating the protocol is slow and may be skipped.
      const isNewRelayed = connection !== existingConnection && !connection.direct
      const proposal = isNewRelayed ? await this.#proposal(info.peer, protocols) : negotiated
      return await this.#openOn(connection, proposal, options)
    } catch (error) {
      // The connection may have died unnoticed. If it turns out to be closed, dial once more.
      if (options.signal?.aborted || connection.status === 'open') throw error

      const redialed = await this.#dial(info, options)
      return await this.#openOn(redialed, negotiated, options)
    }
  }

  openStreams(peer: PeerId, protocol: string): number {
    const streams = this.#node.getConnections(libp2pPeerId(peer)).flatMap((connection) => connection.streams)
    return streams.filter((stream) => stream.direction === 'outbound' && stream.protocol === protocol).length
  }

  async handle(
    protocol: string,
    { streamsMax }: HandlerOptions,
    handler: (channel: Channel) => Promise<void>,
  ): Promise<() => Promise<void>> {
    const onStream = (stream: Stream, connection: Connection): void => {
      const channel = new StreamChannel(stream, remotePeerOf(connection), {
        clock: this.#clock,
        connection,
        unreadMost: networkLimits.servedUnreadBytesMax,
      })
      void this.#serve(channel, handler)
    }

    await this.#node.handle(protocol, onStream, {
      maxInboundStreams: streamsMax,
      maxOutboundStreams: networkLimits.streamsOutMax,
    })
    return () => this.#node.unhandle(protocol)
  }

  onPeer(listen: (event: PeerEvent) => void): () => void {
    return this.#listeners.add(listen)
  }

  onDirect(listen: (peer: PeerId) => void): () => void {
    return this.#directListeners.add(listen)
  }

  // Waits for identify to complete. A peer that does not admit us can only say so by hanging up after the handshake,
  // when the dial has already succeeded.
  async #waitForIdentify(connection: Connection, { signal }: Abortable): Promise<PeerId> {
    const peer = remotePeerOf(connection)
    const done = Promise.withResolvers<void>()
    const onClose = () => done.reject(hungUp(peer))

    const stop = this.onPeer((event) => {
      if (event.peer === peer && event.connected) done.resolve()
    })
    // A peer that does not identify itself still counts as connected.
    const cancel = this.#clock.timer(networkTimes.handshakeMs, done.resolve)
    connection.addEventListener('close', onClose)

    try {
      if (connection.status !== 'open') throw hungUp(peer)
      if (!this.#identified.has(peer)) await abortable(done.promise, signal)
      return peer
    } finally {
      stop()
      cancel()
      connection.removeEventListener('close', onClose)
    }
  }

  async #serve(channel: StreamChannel, handler: (channel: Channel) => Promise<void>): Promise<void> {
    try {
      await handler(channel)
    } catch (error) {
      this.#log.debug(`serving ${channel.protocol} for ${channel.peer} failed: ${sentenceOf(error)}`)
      channel.abort(error instanceof Error ? error : new Error(String(error)))
    }
  }

  // Picks a protocol that the peer supported last time, for use without negotiation. That saves a slow round trip on a
  // new relayed connection, which is already known to be alive. If none is known, returns all for negotiation.
  async #proposal(peer: PeerId, protocols: string[]): Promise<Proposal> {
    // The peer store throws for a peer that it does not know.
    const stored = await this.#node.peerStore.get(libp2pPeerId(peer)).catch(() => undefined)

    const knownProtocol = protocols.find((protocol) => stored?.protocols.includes(protocol))
    if (knownProtocol === undefined) return { protocols, isOptimistic: false }
    return { protocols: [knownProtocol], isOptimistic: true }
  }

  async #openOn(
    connection: Connection,
    { protocols, isOptimistic }: Proposal,
    options: Abortable,
  ): Promise<StreamChannel> {
    const peer = remotePeerOf(connection)
    const negotiation = isOptimistic ? optimistic : {}
    const newStream = (signal: AbortSignal) =>
      connection.newStream(protocols, { ...negotiation, signal, maxOutboundStreams: networkLimits.streamsOutMax })

    try {
      const stream = await withDeadline(this.#clock, times.dialMs, `opening a stream to ${peer}`, newStream, options)

      const channel = new StreamChannel(stream, peer, { clock: this.#clock, connection })
      stream.addEventListener('message', () => this.#usefulConnections.add(connection), { once: true })
      return channel
    } catch (error) {
      options.signal?.throwIfAborted()
      if ((error as Error).name === 'UnsupportedProtocolError')
        throw new NetError('PROTOCOL_UNSUPPORTED', `${peer} does not speak ${protocols.join(' or ')}`, { cause: error })
      throw dialFailure(error, peer)
    }
  }

  async #dial({ peer, addresses }: PeerInfo, options: Abortable): Promise<Connection> {
    const id = libp2pPeerId(peer)
    const open = this.#bestConnection(id)
    if (open && !open.limits) return open

    // The peer store throws for a peer that it does not know.
    const stored = await this.#node.peerStore.get(id).catch(() => undefined)
    const storedAddresses = stored?.addresses.map(({ multiaddr }) => multiaddr.toString()) ?? []
    const dialable = this.#withoutOwn(dialableAddresses(peer, [...addresses, ...storedAddresses]))
    if (!open) return await this.#dialAddresses(dialable, peer, options)

    // The only connection goes through a relay that limits its data or duration. Try a direct dial, and fall back to
    // the relayed connection.
    const direct = dialable.filter((address) => relayOfAddress(address) === undefined)
    if (direct.length === 0) return open
    return await this.#dialAddresses(direct, peer, options).catch(() => {
      options.signal?.throwIfAborted()
      return open
    })
  }

  /**
   * Drops the loopback addresses at which this peer listens itself, unless none else is left. Members usually have the
   * same port, so each failed dial would go on to a handshake with this very process.
   */
  #withoutOwn(addresses: Multiaddr[]): Multiaddr[] {
    const own = new Set(this.#listening?.().filter(isLoopbackAddress).map(bareAddress))
    const others = addresses.filter((address) => !own.has(bareAddress(address)))
    return others.length > 0 ? others : addresses
  }

  // The best open connection to a peer: a direct one, else a relayed one without limits, else one with limits.
  #bestConnection(id: ReturnType<typeof libp2pPeerId>): Connection | undefined {
    const open = this.#node.getConnections(id).filter(({ status }) => status === 'open')
    return open.sort((a, b) => rankOf(a) - rankOf(b))[0]
  }

  async #dialAddresses(addresses: Multiaddr[], target: string, options: Abortable): Promise<Connection> {
    // Without an address the DHT is asked for one.
    const dialQueued = (signal: AbortSignal): Promise<Connection> => {
      const destination = addresses.length > 0 ? addresses : libp2pPeerId(target as PeerId)
      return this.#node.dial(destination, { signal })
    }

    // libp2p tries the addresses one after the other. If that takes long, `overtake` also dials each by itself.
    const singleDials = this.#singleDials(addresses)
    const dial = (signal: AbortSignal) => overtake(this.#clock, dialQueued, singleDials, signal)

    try {
      return await withDeadline(this.#clock, times.dialMs, `connecting to ${target}`, dial, options)
    } catch (error) {
      options.signal?.throwIfAborted()
      // The hang-up can arrive before libp2p has returned the connection.
      if ((error as Error).name === 'ConnectionClosedError') throw hungUp(target)
      throw dialFailure(error, target)
    }
  }

  /** One function for each address that can be dialed outside libp2p's queue. */
  #singleDials(addresses: Multiaddr[]): ((signal: AbortSignal) => Promise<Connection>)[] {
    if (!this.#transports) return []

    const outsideRendezvous = addresses.filter((address) => !isRendezvous(`${address}`))
    return outsideRendezvous.map((address) => (signal) => this.#dialAlone(address, signal))
  }

  /**
   * Dials one address outside libp2p's queue. Returns an existing connection instead if there is one, unless that is
   * relayed and this address is direct.
   */
  async #dialAlone(address: Multiaddr, signal: AbortSignal): Promise<Connection> {
    const peer = peerOfAddress(address)
    const open = peer && this.#bestConnection(libp2pPeerId(peer))
    if (open && (open.direct || relayOfAddress(address))) return open
    return await this.#transports!.dial(address, { signal })
  }

  // The addresses at which a connected peer can be dialed. An inbound connection's remote address is left out: the peer
  // does not listen on that port.
  #dialableAddresses(peer: PeerId, { remoteAddr, direction }: Pick<Connection, 'remoteAddr' | 'direction'>): string[] {
    const identity = this.#identified.get(peer)
    if (identity?.dialable?.remoteAddr === remoteAddr) return [...identity.dialable.addresses]

    const reported = reachableFrom(remoteAddr, identity?.addresses ?? [])
    const all = direction === 'inbound' ? reported : [remoteAddr, ...reported]
    const addresses = [...new Set(all.map(bareAddress))].slice(0, limits.addressesPerPeerMax)

    if (identity) identity.dialable = { remoteAddr, addresses }
    return [...addresses]
  }

  #onIdentify({ peerId: id, protocols, listenAddrs, signedPeerRecord }: IdentifyResult): void {
    // Identify may end after the connection did.
    if (this.#node.getConnections(id).length === 0) return

    const peer = plainPeerId(id)
    const wasIdentified = this.#identified.has(peer)
    this.#identified.set(peer, { protocols, addresses: signedPeerRecord?.addresses ?? listenAddrs })
    if (!wasIdentified) this.#listeners.emit({ peer, connected: true })
  }

  #onConnection(connection: Connection): void {
    this.#expectIdentity(connection)

    const others = this.#node.getConnections(connection.remotePeer).filter((other) => other !== connection)
    const wasOnlyRelayed = others.length > 0 && !others.some(({ direct }) => direct)
    if (connection.direct && wasOnlyRelayed) this.#directListeners.emit(remotePeerOf(connection))
  }

  // Aborts the connection if identify does not complete in time. libp2p tries only once. After a failure the peer is
  // never reported to listeners, yet the connection would keep libp2p from making another one.
  #expectIdentity(connection: Connection): void {
    const cancel = this.#clock.timer(networkTimes.identifyMs + networkTimes.identifySlackMs, () => {
      if (!this.#identified.has(remotePeerOf(connection)))
        connection.abort(new NetError('STREAM_BROKEN', 'the remote peer did not report its protocols in time'))
    })
    connection.addEventListener('close', cancel)
  }

  #onUpdate({ id, protocols, addresses }: Peer): void {
    const peer = plainPeerId(id)
    if (!this.#identified.has(peer)) return
    this.#identified.set(peer, { protocols, addresses: addresses.map(({ multiaddr }) => multiaddr) })
  }

  #onDisconnect(peer: PeerId): void {
    const wasIdentified = this.#identified.delete(peer)
    if (wasIdentified) this.#listeners.emit({ peer, connected: false })
  }
}

/** The lowest rank is the best. */
function rankOf(connection: Connection): number {
  if (connection.direct) return 0
  return connection.limits ? 2 : 1
}

function dialedSelf(address: string, { isCopy }: { isCopy: boolean }): NetError {
  const problem = isCopy
    ? `answers as this peer itself: a copy of this peer's home directory is in use there; ${networkAdvice.seeDoctor}`
    : 'is the address of this peer itself'
  return new NetError('DIAL_FAILED', `${address} ${problem}`)
}

function hungUp(peer: string): NetError {
  const advice = 'if that continues, check its load and its log, or try a new invite'
  return new NetError('HUNG_UP', `${peer} hung up right after the handshake, without giving a reason; ${advice}`, {
    retryable: true,
  })
}
