// Backpressure for a whole connection: while too much of what a peer sent waits to be processed, nothing more is read
// from its socket, and TCP slows it down. Some programs, Kubo among them, open a stream for each message without
// waiting for it. A limit that resets streams would lose those messages unnoticed.
//
// A connection's "backlog" is what waits to be processed: the streams on which the peer has finished sending, unread
// bytes and unsent replies. All of these can be worked off without more data from the peer. A fixed amount of memory
// per open stream is added.
//
// The larger the backlog of all connections, the lower the limit for each. A connection that stays paused misses its
// pings and is closed.
import type { MessageStream, StreamMuxer, StreamMuxerFactory } from '@libp2p/interface'
import type { Clock } from '../../../base/clock.ts'
import { unreadBytesOf } from '../channel.ts'
import { networkLimits } from '../limits.ts'
import { type RawStream, rawStream } from './internals.ts'

/** How soon a paused connection is checked again. */
const recheckMs = 5
/** The fraction of the remaining global budget that one connection may use. */
const partOfRest = 1 / 4

/** A muxer factory that applies backpressure to its connections. */
export function withBackpressure<C>(
  make: (components: C) => StreamMuxerFactory,
  { clock }: { clock: Clock },
): (components: C) => StreamMuxerFactory {
  return (components) => {
    const gates = new Set<InboundGate>()
    const factory = make(components)
    const create = factory.createStreamMuxer.bind(factory)

    factory.createStreamMuxer = (connection: MessageStream) => {
      const muxer = create(connection)
      const gate = new InboundGate(muxer, rawStream(connection), { clock, gates })
      gates.add(gate)
      connection.addEventListener('close', () => gates.delete(gate))
      return muxer
    }

    return factory
  }
}

class InboundGate {
  readonly #muxer: StreamMuxer
  readonly #connection: MessageStream & RawStream
  readonly #clock: Clock
  readonly #gates: ReadonlySet<InboundGate>
  #isPaused = false

  constructor(
    muxer: StreamMuxer,
    connection: MessageStream & RawStream,
    deps: { clock: Clock; gates: ReadonlySet<InboundGate> },
  ) {
    this.#muxer = muxer
    this.#connection = connection
    this.#clock = deps.clock
    this.#gates = deps.gates

    // The muxer's listener has already run, so the backlog includes this message. Pause in a microtask, because pausing
    // inside the event that delivers bytes has no effect.
    connection.addEventListener('message', () => {
      if (this.#isPaused || !this.#exceedsLimit(1)) return

      queueMicrotask(() => {
        if (!this.#isPaused) this.#update()
      })
    })
  }

  #update(): void {
    const { status, readStatus } = this.#connection
    if (status !== 'open') return

    // Hysteresis: resume only when the backlog is down to half of the limit.
    const fraction = this.#isPaused ? 0.5 : 1
    this.#isPaused = this.#exceedsLimit(fraction)

    if (this.#isPaused) {
      this.#clock.timer(recheckMs, () => this.#update())
      if (readStatus === 'readable') this.#connection.pause()
    } else if (readStatus === 'paused') {
      this.#connection.resume()
    }
  }

  /** Whether the backlog, in ended streams or in bytes, exceeds this fraction of its limit. */
  #exceedsLimit(fraction: number): boolean {
    if (this.#endedStreamCount() > networkLimits.endedStreamsMax * fraction) return true

    // Adding up all connections is slow, and unnecessary for a backlog that is always allowed.
    const bytes = this.#waitingBytes()
    if (bytes <= networkLimits.connectionWaitingBytesMin * fraction) return false

    return bytes > this.#waitingBytesLimit() * fraction
  }

  #endedStreamCount(): number {
    let endedCount = 0
    for (const { direction, remoteWriteStatus } of this.#muxer.streams) {
      if (direction === 'inbound' && remoteWriteStatus === 'closed') endedCount++
    }
    return endedCount
  }

  /** The backlog that one connection may have now, given that of all connections. */
  #waitingBytesLimit(): number {
    const { waitingBytesMax, connectionWaitingBytesMin, connectionWaitingBytesMax } = networkLimits

    let totalBytes = 0
    for (const gate of this.#gates) totalBytes += gate.#waitingBytes()

    const shareBytes = (waitingBytesMax - totalBytes) * partOfRest
    return Math.max(connectionWaitingBytesMin, Math.min(connectionWaitingBytesMax, shareBytes))
  }

  #waitingBytes(): number {
    let bytes = this.#connection.writeBufferLength
    for (const stream of this.#muxer.streams) {
      bytes += networkLimits.streamBytes + stream.readBufferLength + unreadBytesOf(stream)
    }
    return bytes
  }
}
