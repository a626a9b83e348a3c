// This peer as a relay: it grants reservations to peers that cannot be dialed, and connects others to them. Members of
// a private network, and the peers that the operator lists in an open one, are limited in rate and in the number of
// reservations and circuits (relayed connections), but not in a circuit's duration or size. Strangers get the limits of
// libp2p's relays, and are counted separately. A reservation ends when it expires or its peer disconnects.
//
// A peer talks to its relay with the HOP protocol, and the relay talks to the destination with STOP. A "site" is the
// network that a connection comes from.

import type { Connection, Stream } from '@libp2p/interface'
import type { ConnectionManager, Registrar } from '@libp2p/interface-internal'
import type { Multiaddr } from '@multiformats/multiaddr'
import { withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import { isLocalAddress, siteOf } from '../addresses.ts'
import { StreamChannel } from '../channel.ts'
import { NetError } from '../errors.ts'
import { optimistic } from '../libp2p/optimistic-negotiation.ts'
import { networkLimits, networkTimes } from '../limits.ts'
import { peerOfMultihash, remotePeerOf } from '../peer-id.ts'
import { isWebSocket } from '../websocket/address.ts'
import { type CircuitStream, circuitStream } from './message-stream.ts'
import { type CircuitMessage, circuitStatus, hopProtocol, hopTypes, stopProtocol, stopTypes } from './messages.ts'
import type { RelayRateLimit } from './rate-limit.ts'

export interface RelayServerDeps {
  registrar: Registrar
  connectionManager: ConnectionManager
  /** Where this peer is reached directly, with `/p2p/` tail. */
  addresses: () => Multiaddr[]
  rateLimit: RelayRateLimit
  clock: Clock
  log: Log
}

/** The limits that apply to a peer. Peers that get the same object share its quotas. */
export type TermsOf = (peer: PeerId) => RelayTerms

export interface RelayTerms {
  reservationsMax: number
  circuitsMax: number
  circuitsPerPeerMax: number
  /** Limits on one circuit's duration and on its bytes in each direction. Undefined if there are none. */
  circuit: { ms: number; bytes: number } | undefined
}

export const memberTerms: RelayTerms = {
  reservationsMax: networkLimits.relayReservationsMax,
  circuitsMax: limits.circuitsMax,
  circuitsPerPeerMax: networkLimits.circuitsPerPeerMax,
  circuit: undefined,
}

export const strangerTerms: RelayTerms = {
  reservationsMax: networkLimits.strangerReservationsMax,
  circuitsMax: networkLimits.strangerReservationsMax * networkLimits.strangerCircuitsPerPeerMax,
  circuitsPerPeerMax: networkLimits.strangerCircuitsPerPeerMax,
  circuit: { ms: networkTimes.strangerCircuitMs, bytes: networkLimits.strangerCircuitBytes },
}

interface HopRequest {
  hop: CircuitStream
  connection: Connection
  signal: AbortSignal
}

/** Where a reservation was requested from. */
interface Origin {
  site: string
  isWebSocket: boolean
}

/** What an open circuit is counted under. */
interface Circuit {
  from: PeerId
  to: PeerId
  /** The site of `from` (`limitedSiteOf`). */
  site: string
  terms: RelayTerms
}

export interface RelayStatus {
  /** Whether the relay accepts new requests. Open circuits continue even if it does not. */
  serving: boolean
  /** Peers with a reservation here. */
  reservations: number
  /** The number of open circuits. */
  circuits: number
  /** The total of all circuits since startup, in both directions. */
  relayedBytes: number
}

export class RelayServer {
  readonly #deps: RelayServerDeps
  readonly #termsOf: TermsOf
  readonly #stop = new AbortController()
  /** For each peer with a reservation: its origin, and the monotonic time of its expiry. */
  readonly #reservations = new Map<PeerId, Origin & { endMs: number }>()
  readonly #circuitsByPeer = new Counts<PeerId>()
  readonly #circuitsBySite = new Counts<string>()
  readonly #circuitsByTerms = new Counts<RelayTerms>()
  #openCircuitCount = 0
  #serving = false
  #hasWarned = false
  #relayedBytes = 0

  constructor(deps: RelayServerDeps, termsOf: TermsOf) {
    this.#deps = deps
    this.#termsOf = termsOf
  }

  status(): RelayStatus {
    return {
      serving: this.#serving,
      reservations: this.reservedPeers().length,
      circuits: this.#openCircuitCount,
      relayedBytes: this.#relayedBytes,
    }
  }

  /** Peers with a reservation here. */
  reservedPeers(): PeerId[] {
    this.#dropExpired()
    return [...this.#reservations.keys()]
  }

  /** Starts or stops relaying; open circuits continue. Others learn of it by identify. */
  async serve(serving: boolean): Promise<void> {
    if (serving === this.#serving) return
    this.#serving = serving

    const { registrar } = this.#deps
    if (!serving) {
      this.#reservations.clear()
      return await registrar.unhandle(hopProtocol)
    }

    const options = { maxInboundStreams: networkLimits.circuitsPerPeerMax, runOnLimitedConnection: true }
    await registrar.handle(hopProtocol, (stream, connection) => this.#onHop(stream, connection), options)
  }

  /** Stops relaying and aborts all open circuits. */
  async close(): Promise<void> {
    this.#stop.abort(new NetError('CIRCUIT_FAILED', 'the relay is shutting down'))
    await this.serve(false)
  }

  /** Drops a peer's reservation. Called when the last connection to that peer has closed. */
  lost(peer: PeerId): void {
    this.#reservations.delete(peer)
  }

  async #onHop(stream: Stream, connection: Connection): Promise<void> {
    const { clock, log } = this.#deps
    try {
      const answer = (signal: AbortSignal) => this.#answer({ hop: circuitStream(stream, 'hop'), connection, signal })
      await withDeadline(clock, networkTimes.circuitMs, 'relaying', answer, { signal: this.#stop.signal })
    } catch (error) {
      log.debug(`relaying for ${connection.remotePeer} failed: ${sentenceOf(error)}`)
      stream.abort(error as Error)
    }
  }

  async #answer(request: HopRequest): Promise<void> {
    const { hop, connection, signal } = request
    const message = await hop.read({ signal })

    // Chains of relays are not served.
    if (!connection.direct) return await hop.refuse(circuitStatus.permissionDenied, { signal })
    if (message.type === hopTypes.reserve) return await this.#reserve(request)
    if (message.type === hopTypes.connect) return await this.#connect(request, message)
    await hop.refuse(circuitStatus.unexpectedMessage, { signal })
  }

  async #reserve({ hop, connection, signal }: HopRequest): Promise<void> {
    const { clock, addresses } = this.#deps
    const peer = remotePeerOf(connection)
    const terms = this.#termsOf(peer)
    const origin = { site: limitedSiteOf(connection), isWebSocket: isWebSocket(connection.remoteAddr) }
    if (!this.#hasRoomForReservation(peer, origin, terms))
      return await hop.refuse(circuitStatus.reservationRefused, { signal })

    this.#reservations.set(peer, { ...origin, endMs: clock.monotonicMs() + networkTimes.reservationMs })

    const expires = Math.floor((clock.nowMs() + networkTimes.reservationMs) / 1000)
    const ownAddresses = addresses().slice(0, limits.addressesPerPeerMax)
    const reservation = { expires, addresses: ownAddresses.map(({ bytes }) => bytes) }
    await hop.write(
      { type: hopTypes.status, status: circuitStatus.ok, reservation, limits: limitsForMessage(terms) },
      { signal },
    )
    await hop.take().close({ signal })
  }

  /**
   * WebSocket clients, such as browsers, have their own quota, or long-lived peers would take every slot. One site may
   * use half of a quota.
   */
  #hasRoomForReservation(peer: PeerId, origin: Origin, terms: RelayTerms): boolean {
    this.#dropExpired()

    let countInQuota = 0
    let countFromSite = 0
    for (const [other, reservation] of this.#reservations) {
      const sharesQuota = this.#termsOf(other) === terms && reservation.isWebSocket === origin.isWebSocket
      if (other === peer || !sharesQuota) continue

      countInQuota++
      if (reservation.site === origin.site) countFromSite++
    }

    return countInQuota < terms.reservationsMax && 2 * countFromSite < terms.reservationsMax
  }

  async #connect({ hop, connection, signal }: HopRequest, { peer: targetMultihash }: CircuitMessage): Promise<void> {
    const from = remotePeerOf(connection)
    const to = targetMultihash && peerOfMultihash(targetMultihash)
    if (!to) return await hop.refuse(circuitStatus.malformedMessage, { signal })

    this.#dropExpired()
    const target = this.#directConnectionTo(to, connection)
    if (!this.#reservations.has(to) || !target) return await hop.refuse(circuitStatus.noReservation, { signal })

    const terms = this.#termsBetween(from, to)
    const circuit: Circuit = { from, to, site: limitedSiteOf(connection), terms }
    if (!this.#hasRoomForCircuit(circuit)) return await hop.refuse(circuitStatus.resourceLimitExceeded, { signal })

    // Count the circuit before the first `await`, so that concurrent requests cannot exceed the limits.
    this.#countCircuit(circuit, 1)
    let isJoined = false
    try {
      const stop = await this.#openStop(target, connection, terms, signal)
      if (!stop) return await hop.refuse(circuitStatus.connectionFailed, { signal })

      await hop.write({ type: hopTypes.status, status: circuitStatus.ok, limits: limitsForMessage(terms) }, { signal })
      // From here on, the count is released when the circuit ends.
      isJoined = true
      this.#join(circuit, hop.take(), stop)
    } finally {
      if (!isJoined) this.#countCircuit(circuit, -1)
    }
  }

  /**
   * A circuit is unlimited if either end is trusted. Requiring both would exclude browsers, which cannot be listed in
   * `relay.peers` because their identity changes with each visit.
   */
  #termsBetween(from: PeerId, to: PeerId): RelayTerms {
    const isTargetLimited = this.#termsOf(to).circuit !== undefined
    return isTargetLimited ? this.#termsOf(from) : this.#termsOf(to)
  }

  /** Relays between the two streams in the background. */
  #join(circuit: Circuit, callerStream: Stream, targetStream: Stream): void {
    const options = { clock: this.#deps.clock, unreadMost: networkLimits.servedUnreadBytesMax }
    const callerChannel = new StreamChannel(callerStream, circuit.from, options)
    const targetChannel = new StreamChannel(targetStream, circuit.to, options)

    const relaying = this.#connectStreams(callerChannel, targetChannel, circuit.terms)
    void relaying.finally(() => this.#countCircuit(circuit, -1))
  }

  /** Opens a STOP stream to the destination peer. Undefined if that fails or the peer refuses. */
  async #openStop(
    target: Connection,
    connection: Connection,
    terms: RelayTerms,
    signal: AbortSignal,
  ): Promise<Stream | undefined> {
    const options = { ...optimistic, signal, maxOutboundStreams: limits.circuitsMax, runOnLimitedConnection: true }
    const stream = await target
      .newStream([stopProtocol], options)
      .catch((error: unknown) =>
        this.#deps.log.debug(`could not open a relay stream to ${target.remotePeer}: ${sentenceOf(error)}`),
      )
    if (!stream) return undefined

    try {
      const stop = circuitStream(stream, 'stop')
      const caller = connection.remotePeer.toMultihash().bytes
      await stop.write({ type: stopTypes.connect, peer: caller, limits: limitsForMessage(terms) }, { signal })

      const { status } = await stop.read({ signal })
      if (status === circuitStatus.ok) return stop.take()
      stream.abort(new NetError('CIRCUIT_FAILED', 'the target peer refused the connection'))
    } catch (error) {
      stream.abort(error as Error)
    }
    return undefined
  }

  // Each side is read only as fast as the other accepts data, so the stream windows limit what is buffered.
  async #connectStreams(
    callerChannel: StreamChannel,
    targetChannel: StreamChannel,
    { circuit }: RelayTerms,
  ): Promise<void> {
    const { clock, log } = this.#deps
    const bytesMax = circuit?.bytes ?? Number.POSITIVE_INFINITY

    const end = new AbortController()
    const onStop = () => end.abort(this.#stop.signal.reason)
    this.#stop.signal.addEventListener('abort', onStop)
    if (this.#stop.signal.aborted) onStop()
    const cancel = circuit ? clock.timer(circuit.ms, () => end.abort(overLimit())) : () => {}

    try {
      await Promise.all([
        this.#pump(callerChannel, targetChannel, bytesMax, end.signal),
        this.#pump(targetChannel, callerChannel, bytesMax, end.signal),
      ])
    } catch (error) {
      log.debug(
        `a relayed connection between ${callerChannel.peer} and ${targetChannel.peer} ended: ${sentenceOf(error)}`,
      )
      for (const channel of [callerChannel, targetChannel]) channel.abort(error as Error)
      end.abort(error)
    } finally {
      cancel()
      this.#stop.signal.removeEventListener('abort', onStop)
    }
  }

  async #pump(from: StreamChannel, to: StreamChannel, bytesMax: number, signal: AbortSignal): Promise<void> {
    let leftBytes = bytesMax
    for (;;) {
      const pieces = await from.read({ signal })
      if (!pieces) return await to.close({ signal })

      const bytes = pieces.reduce((sum, piece) => sum + piece.byteLength, 0)
      leftBytes -= bytes
      if (leftBytes < 0) {
        this.#warnOfLimit(from.peer)
        throw overLimit()
      }

      await this.#deps.rateLimit.take(bytes, { signal })
      await to.write(pieces, { signal })
      this.#relayedBytes += bytes
    }
  }

  /**
   * Warns that a circuit was cut off at its byte limit, since both ends see only a reset. It warns only once, so that
   * strangers cannot fill the log.
   */
  #warnOfLimit(sender: PeerId): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    this.#deps.log.warn(
      `a relayed transfer from ${sender} was cut off at the limit for unknown peers; to relay its content, add that peer to the setting 'relay.peers'`,
    )
  }

  // Finds a direct connection to `peer` other than the requester's own. A peer that asks to be connected to itself is
  // looking for another machine with its identity (own-copy.ts).
  #directConnectionTo(peer: PeerId, asking: Connection): Connection | undefined {
    const isFit = (connection: Connection): boolean =>
      connection !== asking && connection.direct && connection.status === 'open'

    const all = this.#deps.connectionManager.getConnections()
    return all.find((connection) => remotePeerOf(connection) === peer && isFit(connection))
  }

  /** Each end has a limit of its own. One site may use half of the quota of the circuit's terms. */
  #hasRoomForCircuit({ from, to, site, terms }: Circuit): boolean {
    const hasRoom = (peer: PeerId) => this.#circuitsByPeer.of(peer) < this.#termsOf(peer).circuitsPerPeerMax
    if (!hasRoom(from) || !hasRoom(to)) return false

    return this.#circuitsByTerms.of(terms) < terms.circuitsMax && 2 * this.#circuitsBySite.of(site) < terms.circuitsMax
  }

  #countCircuit({ from, to, site, terms }: Circuit, change: 1 | -1): void {
    this.#openCircuitCount += change
    this.#circuitsByPeer.add(from, change)
    this.#circuitsByPeer.add(to, change)
    this.#circuitsBySite.add(site, change)
    this.#circuitsByTerms.add(terms, change)
  }

  #dropExpired(): void {
    const nowMs = this.#deps.clock.monotonicMs()
    for (const [peer, { endMs }] of this.#reservations) {
      if (endMs <= nowMs) this.#reservations.delete(peer)
    }
  }
}

/** Counters by key. One that returns to 0 takes no memory. */
class Counts<Key> {
  readonly #counts = new Map<Key, number>()

  of(key: Key): number {
    return this.#counts.get(key) ?? 0
  }

  add(key: Key, change: number): void {
    const count = this.of(key) + change
    if (count === 0) this.#counts.delete(key)
    else this.#counts.set(key, count)
  }
}

/** The key for per-site limits. Each peer on this machine or the local network counts as its own site. */
function limitedSiteOf({ remoteAddr, remotePeer }: Connection): string {
  const site = isLocalAddress(remoteAddr) ? remotePeer : siteOf(remoteAddr)
  return `site ${site}`
}

function limitsForMessage({ circuit }: RelayTerms): CircuitMessage['limits'] {
  return circuit && { seconds: circuit.ms / 1000, bytes: circuit.bytes }
}

function overLimit(): NetError {
  return new NetError('CIRCUIT_FAILED', 'a relayed connection between unknown peers has reached its limit')
}
