// The Network port over a libp2p node: connected peers, dialing, and streams as Channels. It has no queue: libp2p joins
// dials to one peer, and limits connections and streams.

import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import type { TransportManager } from '@libp2p/interface-internal'
import type { Multiaddr } from '@multiformats/multiaddr'
import * as networkAdvice from '../../advice/network.ts'
import { type Abortable, withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { Listeners } from '../../base/listeners.ts'
import type { Log } from '../../base/log.ts'
import { advise } from '../../base/suggestions.ts'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import type { Channel, Connected, HandlerOptions, Network } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { bareAddress, parseAddress, peerOfAddress, tcpEndpoint } from './addresses.ts'
import { StreamChannel } from './channel.ts'
import { Dialer } from './dialer.ts'
import { NetError } from './errors.ts'
import { dialFailure } from './failures.ts'
import { IdentifiedPeers, type PeerEvent } from './identified-peers.ts'
import { optimistic } from './libp2p/optimistic-negotiation.ts'
import { networkLimits } from './limits.ts'
import type { Neighborhood } from './neighborhood.ts'
import type { OwnCopy } from './own-copy.ts'
import { libp2pPeerId, plainPeerId, remotePeerOf } from './peer-id.ts'
import { announcedAddresses } from './reach/announced-addresses.ts'

interface NetworkDeps {
  node: Libp2p
  /** Detects another machine that runs with a copy of this peer's identity. */
  ownCopy?: Pick<OwnCopy, 'ask'>
  /** Decides which addresses may be dialed in the open network. */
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
  readonly #dialer: Dialer
  readonly #identified: IdentifiedPeers
  readonly #neighborhood: Neighborhood | undefined
  readonly #ownCopy: Pick<OwnCopy, 'ask'> | undefined
  readonly #listening: (() => Multiaddr[]) | undefined
  readonly #clock: Clock
  readonly #log: Log
  readonly #directListeners: Listeners<PeerId>
  readonly #usefulConnections = new WeakSet<Connection>()

  constructor(deps: NetworkDeps) {
    const { node, clock, log, listening } = deps
    this.#listening = listening
    this.#node = node
    this.#neighborhood = deps.neighborhood
    this.#ownCopy = deps.ownCopy
    this.#clock = clock
    this.#log = log
    this.#dialer = new Dialer({ node, clock, listening, transports: deps.components?.transportManager })
    this.#identified = new IdentifiedPeers({ node, clock, log })
    this.#directListeners = new Listeners(log, 'direct connections')
    this.self = plainPeerId(node.peerId)

    this.#node.addEventListener('peer:identify', ({ detail }) => this.#identified.onIdentify(detail))
    this.#node.addEventListener('connection:open', ({ detail }) => this.#onConnection(detail))
    this.#node.addEventListener('peer:update', ({ detail }) => this.#identified.onUpdate(detail.peer))
    this.#node.addEventListener('peer:disconnect', ({ detail }) => this.#identified.onDisconnect(plainPeerId(detail)))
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
      addresses: this.#identified.addressesOf(peer, { remoteAddr, direction }),
      remote: bareAddress(remoteAddr),
      direction: direction === 'inbound' ? 'in' : 'out',
      relayed: !direct,
      latencyMs: rtt,
      protocols: this.#identified.protocolsOf(peer),
    }))
  }

  releaseOf(peer: PeerId): string | undefined {
    return this.#identified.releaseOf(peer)
  }

  /** Whether a connected peer said that it speaks this protocol. */
  speaks(peer: PeerId, protocol: string): boolean {
    return this.#identified.protocolsOf(peer).includes(protocol)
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
      const connection = await this.#dialer.dialPeer(target, options)
      return await this.#identified.waitForIdentify(connection, options)
    }

    const address = parseAddress(target)
    this.#neighborhood?.trust(address)

    if (peerOfAddress(address) === this.self) {
      // Find out whether this very process answers there, or another machine with a copy of its identity.
      const answer = await this.#ownCopy?.ask(address, options.signal)
      throw dialedSelf(target, { isCopy: answer === 'copy' })
    }

    const connection = await this.#dialer.dialAddresses([address], target, options)
    return await this.#identified.waitForIdentify(connection, options)
  }

  async open(peer: PeerId | PeerInfo, protocols: string[], options: Abortable = {}): Promise<Channel> {
    const info = typeof peer === 'string' ? { peer, addresses: [] } : peer
    const negotiated: Proposal = { protocols, isOptimistic: false }

    const existingConnection = this.#dialer.bestConnection(libp2pPeerId(info.peer))
    const connection = await this.#dialer.dialPeer(info, options)

    try {
      // On a connection that was just made through a relay, negotiating the protocol is slow and may be skipped.
      const isNewRelayed = connection !== existingConnection && !connection.direct
      const proposal = isNewRelayed ? await this.#proposal(info.peer, protocols) : negotiated
      return await this.#openOn(connection, proposal, options)
    } catch (error) {
      // The connection may have died unnoticed. If it turns out to be closed, dial once more.
      if (options.signal?.aborted || connection.status === 'open') throw error

      const redialed = await this.#dialer.dialPeer(info, options)
      return await this.#openOn(redialed, negotiated, options)
    }
  }

  openStreams(peer: PeerId, protocol: string): number {
    const streams = this.#node.getConnections(libp2pPeerId(peer)).flatMap((connection) => connection.streams)
    return streams.filter((stream) => stream.direction === 'outbound' && stream.protocol === protocol).length
  }

  tcpEndpointOf(peer: PeerId): { host: string; port: number } | undefined {
    const connection = this.#dialer.bestConnection(libp2pPeerId(peer))
    return connection && tcpEndpoint(connection.remoteAddr)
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
    return this.#identified.listeners.add(listen)
  }

  onDirect(listen: (peer: PeerId) => void): () => void {
    return this.#directListeners.add(listen)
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

  #onConnection(connection: Connection): void {
    this.#identified.expectIdentity(connection)

    const others = this.#node.getConnections(connection.remotePeer).filter((other) => other !== connection)
    const wasOnlyRelayed = others.length > 0 && !others.some(({ direct }) => direct)
    if (connection.direct && wasOnlyRelayed) this.#directListeners.emit(remotePeerOf(connection))
  }
}

function dialedSelf(address: string, { isCopy }: { isCopy: boolean }): NetError {
  const problem = isCopy
    ? advise`answers as this peer itself: a copy of this peer's home directory is in use there; ${networkAdvice.seeDoctor}`
    : 'is the address of this peer itself'
  return new NetError('DIAL_FAILED', advise`${address} ${problem}`)
}
