// This peer as a relay: it grants reservations to peers that nobody can dial, and connects others to them. Members of a
// private network share a rateLimit of bytes per second; strangers in the open network get the limits of libp2p's relays. A
// reservation ends with its connection.
import type { Connection, Stream } from '@libp2p/interface'
import type { ConnectionManager, Registrar } from '@libp2p/interface-internal'
import type { Multiaddr } from '@multiformats/multiaddr'
import { withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import { times } from '../../../core/times.ts'
import { StreamChannel } from '../channel.ts'
import { NetError } from '../errors.ts'
import { optimistic } from '../libp2p/optimistic-negotiation.ts'
import { peerOfMultihash, remotePeerOf } from '../peer-id.ts'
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

export interface RelayTerms {
  reservationsMax: number
  circuitsMax: number
  circuitsPerPeerMax: number
  /** Of one circuit, the bytes in each direction; undefined: as long and as much as it likes. */
  circuit: { ms: number; bytes: number } | undefined
}

export const memberTerms: RelayTerms = {
  reservationsMax: limits.relayReservationsMax,
  circuitsMax: limits.circuitsMax,
  circuitsPerPeerMax: limits.circuitsPerPeerMax,
  circuit: undefined,
}

export const strangerTerms: RelayTerms = {
  reservationsMax: limits.strangerReservationsMax,
  circuitsMax: limits.strangerReservationsMax * limits.strangerCircuitsPerPeerMax,
  circuitsPerPeerMax: limits.strangerCircuitsPerPeerMax,
  circuit: { ms: times.strangerCircuitMs, bytes: limits.strangerCircuitBytes },
}

interface HopRequest {
  hop: CircuitStream
  connection: Connection
  signal: AbortSignal
}

export interface RelayStatus {
  /** Whether it grants reservations now; open circuits continue without. */
  serving: boolean
  /** Peers with a reservation here. */
  reservations: number
  /** Open now. */
  circuits: number
  /** Of all circuits since the start, both directions. */
  relayedBytes: number
}

export class RelayServer {
  readonly #deps: RelayServerDeps
  readonly #terms: RelayTerms
  readonly #stop = new AbortController()
  /** Monotonic time at which each reservation expires. */
  readonly #reservations = new Map<PeerId, number>()
  /** Circuits from and to each peer. */
  readonly #circuits = new Map<PeerId, number>()
  #open = 0
  #serving = false
  #relayedBytes = 0

  constructor(deps: RelayServerDeps, terms: RelayTerms) {
    this.#deps = deps
    this.#terms = terms
  }

  status(): RelayStatus {
    return {
      serving: this.#serving,
      reservations: this.reservedPeers().length,
      circuits: this.#open,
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
    const options = { maxInboundStreams: this.#terms.circuitsPerPeerMax, runOnLimitedConnection: true }
    await registrar.handle(hopProtocol, (stream, connection) => this.#onHop(stream, connection), options)
  }

  /** Ends everything. */
  async close(): Promise<void> {
    this.#stop.abort(new NetError('CIRCUIT_FAILED', 'the relay stops'))
    await this.serve(false)
  }

  /** The last connection to a peer has closed. */
  lost(peer: PeerId): void {
    this.#reservations.delete(peer)
  }

  async #onHop(stream: Stream, connection: Connection): Promise<void> {
    const { clock, log } = this.#deps
    try {
      const answer = (signal: AbortSignal) => this.#answer({ hop: circuitStream(stream, 'hop'), connection, signal })
      await withDeadline(clock, times.circuitMs, 'relaying', answer, { signal: this.#stop.signal })
    } catch (error) {
      log.debug(`relaying for ${connection.remotePeer}: ${sentenceOf(error)}`)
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
    this.#dropExpired()
    if (!this.#reservations.has(peer) && this.#reservations.size >= this.#terms.reservationsMax)
      return await hop.refuse(circuitStatus.reservationRefused, { signal })
    this.#reservations.set(peer, clock.monotonicMs() + times.reservationMs)
    const expires = Math.floor((clock.nowMs() + times.reservationMs) / 1000)
    const own = addresses().slice(0, limits.addressesPerPeerMax)
    await hop.write(
      {
        type: hopTypes.status,
        status: circuitStatus.ok,
        reservation: { expires, addresses: own.map(({ bytes }) => bytes) },
        limits: this.#shownLimits(),
      },
      { signal },
    )
    await hop.take().close({ signal })
  }

  async #connect({ hop, connection, signal }: HopRequest, { peer: wanted }: CircuitMessage): Promise<void> {
    const from = remotePeerOf(connection)
    const to = wanted && peerOfMultihash(wanted)
    if (!to) return await hop.refuse(circuitStatus.malformedMessage, { signal })
    this.#dropExpired()
    const target = this.#directConnectionTo(to, connection)
    if (!this.#reservations.has(to) || !target) return await hop.refuse(circuitStatus.noReservation, { signal })
    if (!this.#hasRoom(from) || !this.#hasRoom(to) || this.#open >= this.#terms.circuitsMax)
      return await hop.refuse(circuitStatus.resourceLimitExceeded, { signal })
    this.#count([from, to], 1)
    const relayed = { clock: this.#deps.clock, unreadMost: limits.servedUnreadBytesMax }
    let joined = false
    try {
      const far = await this.#openStop(target, connection, signal)
      if (!far) return await hop.refuse(circuitStatus.connectionFailed, { signal })
      await hop.write({ type: hopTypes.status, status: circuitStatus.ok, limits: this.#shownLimits() }, { signal })
      joined = true
      const sides = [new StreamChannel(hop.take(), from, relayed), new StreamChannel(far, to, relayed)] as const
      void this.#connectStreams(...sides).finally(() => this.#count([from, to], -1))
    } finally {
      if (!joined) this.#count([from, to], -1)
    }
  }

  /** The stream at whose other end the wanted peer is; undefined if it does not want this. */
  async #openStop(target: Connection, connection: Connection, signal: AbortSignal): Promise<Stream | undefined> {
    const stream = await target
      .newStream([stopProtocol], {
        ...optimistic,
        signal,
        maxOutboundStreams: limits.circuitsMax,
        runOnLimitedConnection: true,
      })
      .catch((error: unknown) => this.#deps.log.debug(`no stream to ${target.remotePeer}: ${sentenceOf(error)}`))
    if (!stream) return undefined
    try {
      const stop = circuitStream(stream, 'stop')
      const caller = connection.remotePeer.toMultihash().bytes
      await stop.write({ type: stopTypes.connect, peer: caller, limits: this.#shownLimits() }, { signal })
      const { status } = await stop.read({ signal })
      if (status === circuitStatus.ok) return stop.take()
      stream.abort(new NetError('CIRCUIT_FAILED', 'not wanted there'))
    } catch (error) {
      stream.abort(error as Error)
    }
    return undefined
  }

  // Each side is read only as fast as the other accepts data, so the stream windows limit what is buffered.
  async #connectStreams(near: StreamChannel, far: StreamChannel): Promise<void> {
    const { clock, log } = this.#deps
    const { circuit } = this.#terms
    const end = new AbortController()
    const onStop = () => end.abort(this.#stop.signal.reason)
    this.#stop.signal.addEventListener('abort', onStop)
    if (this.#stop.signal.aborted) onStop()
    const cancel = circuit ? clock.timer(circuit.ms, () => end.abort(overLimit())) : () => {}
    try {
      await Promise.all([this.#pump(near, far, end.signal), this.#pump(far, near, end.signal)])
    } catch (error) {
      log.debug(`a circuit between ${near.peer} and ${far.peer} ended: ${sentenceOf(error)}`)
      for (const channel of [near, far]) channel.abort(error as Error)
      end.abort(error)
    } finally {
      cancel()
      this.#stop.signal.removeEventListener('abort', onStop)
    }
  }

  async #pump(from: StreamChannel, to: StreamChannel, signal: AbortSignal): Promise<void> {
    let leftBytes = this.#terms.circuit?.bytes ?? Number.POSITIVE_INFINITY
    for (;;) {
      const pieces = await from.read({ signal })
      if (!pieces) return await to.close({ signal })
      const bytes = pieces.reduce((sum, piece) => sum + piece.byteLength, 0)
      leftBytes -= bytes
      if (leftBytes < 0) throw overLimit()
      await this.#deps.rateLimit.take(bytes, { signal })
      await to.write(pieces, { signal })
      this.#relayedBytes += bytes
    }
  }

  // Who asks for himself looks for a copy of himself, on another connection.
  #directConnectionTo(peer: PeerId, asking: Connection): Connection | undefined {
    const all = this.#deps.connectionManager.getConnections()
    return all.find(
      (connection) =>
        connection !== asking && remotePeerOf(connection) === peer && connection.direct && connection.status === 'open',
    )
  }

  #hasRoom(peer: PeerId): boolean {
    return (this.#circuits.get(peer) ?? 0) < this.#terms.circuitsPerPeerMax
  }

  #count(peers: PeerId[], change: 1 | -1): void {
    this.#open += change
    for (const peer of peers) {
      const count = (this.#circuits.get(peer) ?? 0) + change
      if (count === 0) this.#circuits.delete(peer)
      else this.#circuits.set(peer, count)
    }
  }

  #dropExpired(): void {
    const nowMs = this.#deps.clock.monotonicMs()
    for (const [peer, endMs] of this.#reservations) if (endMs <= nowMs) this.#reservations.delete(peer)
  }

  #shownLimits(): CircuitMessage['limits'] {
    const { circuit } = this.#terms
    return circuit && { seconds: circuit.ms / 1000, bytes: circuit.bytes }
  }
}

function overLimit(): NetError {
  return new NetError('CIRCUIT_FAILED', 'a circuit of strangers has reached its limit')
}
