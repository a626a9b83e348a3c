// Backpressure for a whole connection: while too much of what a peer sent waits to be processed, nothing more is read from
// its socket, and TCP slows it down. Some programs, Kubo among them, open a stream for each message without waiting for it.
// A limit that resets streams would lose those messages unnoticed.
//
// What counts: streams on which the other side has finished sending, unread bytes, replies that it has not taken, and open
// streams, which need memory. None of these needs more data from it to complete. The more is waiting on all connections,
// the less each may have. A connection that stays paused answers no ping, and is closed for that.
import type { MessageStream, StreamMuxer, StreamMuxerFactory } from '@libp2p/interface'
import type { Clock } from '../../../base/clock.ts'
import { limits } from '../../../core/limits.ts'
import { unreadBytesOf } from '../channel.ts'
import { type RawStream, rawStream } from './internals.ts'

/** How soon a paused connection is checked again. */
const lookAgainMs = 5
/** The fraction of what is left for all that one connection may have. */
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
    // The muxer has handled the event by now. Pausing inside the event that delivers bytes has no effect.
    connection.addEventListener('message', () => {
      if (!this.#isPaused && this.#isOver(1)) queueMicrotask(() => this.#isPaused || this.#update())
    })
  }

  #update(): void {
    const { status, readStatus } = this.#connection
    if (status !== 'open') return
    // Reading resumes when half of that is processed, not after each stream.
    this.#isPaused = this.#isOver(this.#isPaused ? 0.5 : 1)
    if (this.#isPaused) this.#clock.timer(lookAgainMs, () => this.#update())
    if (this.#isPaused && readStatus === 'readable') this.#connection.pause()
    if (!this.#isPaused && readStatus === 'paused') this.#connection.resume()
  }

  /** Whether more is waiting than this fraction of the limit. */
  #isOver(part: number): boolean {
    let ended = 0
    for (const { direction, remoteWriteStatus } of this.#muxer.streams)
      if (direction === 'inbound' && remoteWriteStatus === 'closed') ended++
    if (ended > limits.endedStreamsMax * part) return true
    const bytes = this.#waitingBytes()
    if (bytes <= limits.connectionWaitingBytesMin * part) return false
    let all = 0
    for (const gate of this.#gates) all += gate.#waitingBytes()
    const most = Math.min(limits.connectionWaitingBytesMax, (limits.waitingBytesMax - all) * partOfRest)
    return bytes > Math.max(limits.connectionWaitingBytesMin, most) * part
  }

  #waitingBytes(): number {
    let bytes = this.#connection.writeBufferLength
    for (const stream of this.#muxer.streams)
      bytes += limits.streamBytes + stream.readBufferLength + unreadBytesOf(stream)
    return bytes
  }
}
