// A simulated `Channel`: the two ends of a stream over a connection of fabric.ts. As with TCP, bytes arrive in order,
// writes may be split or merged, and a writer blocks while the other side does not read. Written bytes are copied, so
// peers share no memory.
import { type Abortable, abortable } from '../../base/abort.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Channel } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import type { Host, SimulatedConnection, Stream } from './connection.ts'
import { SimError } from './errors.ts'

/** The send window: a write blocks while the other side has more than this many bytes left to read. */
const windowBytes = 256 * 1024
/** The fraction of writes that arrive in two parts. */
const splitShare = 0.05
/** A machine with an `uplink` sends its writes in packets of this size. */
const packetBytes = 8 * 1024

export class SimulatedStream implements Stream {
  readonly protocol: string
  readonly line: SimulatedConnection
  readonly #ends: Map<Host, End>

  private constructor(line: SimulatedConnection, opener: Host, protocol: string) {
    this.line = line
    this.protocol = protocol

    const other = line.other(opener)
    const openerEnd = new End(this, opener)
    const acceptorEnd = new End(this, other)
    openerEnd.other = acceptorEnd
    acceptorEnd.other = openerEnd
    this.#ends = new Map([
      [opener, openerEnd],
      [other, acceptorEnd],
    ])

    line.streams.add(this)
  }

  /** Negotiates the first of the protocols that the other side supports; undefined if it supports none. */
  static open(line: SimulatedConnection, opener: Host, protocols: string[]): Promise<SimulatedStream | undefined> {
    const other = line.other(opener)
    return new Promise((resolve, reject) => {
      if (!line.isOpenAt(opener)) return reject(connectionLost())

      const pendingStream = new PendingStream(line, opener, reject)
      line.signal(other, () => {
        const protocol = protocols.find((name) => other.accepts(name))
        const stream = protocol === undefined ? undefined : new SimulatedStream(line, opener, protocol)
        line.signal(opener, () => {
          pendingStream.end()
          resolve(stream)
        })
        if (stream) other.accepted(stream)
      })
    })
  }

  endOf(host: Host): Channel {
    return this.#ends.get(host)!
  }

  connectionClosed(host: Host): void {
    this.#ends.get(host)?.break(connectionLost())
  }

  /** Removes the stream from its connection once both ends are done. */
  finished(): void {
    if ([...this.#ends.values()].every(({ isDone }) => isDone)) this.line.streams.delete(this)
  }
}

/** Placeholder for a stream that is being opened, so that the open fails if the connection closes. */
class PendingStream implements Stream {
  readonly protocol = ''
  readonly line: SimulatedConnection
  readonly #host: Host
  readonly #reject: (reason: Error) => void

  constructor(line: SimulatedConnection, host: Host, reject: (reason: Error) => void) {
    this.line = line
    this.#host = host
    this.#reject = reject
    line.streams.add(this)
  }

  end(): void {
    this.line.streams.delete(this)
  }

  connectionClosed(host: Host): void {
    if (host !== this.#host) return
    this.end()
    this.#reject(connectionLost())
  }
}

/**
 * One end of a stream. Each end closes its own direction, and the stream is done when both have. An abort or the loss
 * of the connection instead sets `#failure`, which later calls throw.
 */
class End implements Channel {
  readonly #stream: SimulatedStream
  readonly #host: Host
  readonly #lane: ReturnType<SimulatedConnection['lane']>
  other!: End
  #unread: Uint8Array[] = []
  #unreadBytes = 0
  /** Total bytes read at this end. */
  #readBytes = 0
  /** Bytes that this end has sent and the other side has not read. */
  #inFlightBytes = 0
  #hasOtherClosed = false
  #hasClosed = false
  #failure: Error | undefined
  readonly #gone = new AbortController()
  /** Reads that wait for bytes, and writes that wait for room in the send window. */
  #waiters: (() => void)[] = []

  constructor(stream: SimulatedStream, host: Host) {
    this.#stream = stream
    this.#host = host
    this.#lane = stream.line.lane(stream.line.other(host))
  }

  get peer(): PeerId {
    return this.#stream.line.other(this.#host).self
  }

  get protocol(): string {
    return this.#stream.protocol
  }

  get gone(): AbortSignal {
    return this.#gone.signal
  }

  get isDone(): boolean {
    return this.#failure !== undefined || (this.#hasClosed && this.#hasOtherClosed)
  }

  async write(pieces: Uint8Array[], { signal }: Abortable = {}): Promise<void> {
    signal?.throwIfAborted()
    this.#throwIfBroken()
    if (this.#hasClosed) throw new SimError('STREAM_BROKEN', 'this side of the stream is closed')

    const { uplink } = this.#host.machine
    const bytes = new Uint8Array(Buffer.concat(uplink ? pieces.map(uplink.garble) : pieces))
    if (bytes.byteLength > 0) this.#send(bytes)
    if (this.#inFlightBytes > windowBytes) await this.#waitForWindow(signal)
  }

  /** Waits for room in the send window. Aborts the stream if the reader stalls, as the `Channel` port specifies. */
  async #waitForWindow(signal: AbortSignal | undefined): Promise<void> {
    let readBytes = this.other.#readBytes
    let cancel = () => {}
    const watch = () => {
      cancel = this.#host.clock.timer(times.stallMs, () => {
        if (this.other.#readBytes - readBytes < limits.stallBytes) {
          this.abort(new SimError('NOT_TAKEN', 'the receiver stopped reading', { retryable: true }))
          return
        }
        readBytes = this.other.#readBytes
        watch()
      })
    }

    watch()
    try {
      while (this.#inFlightBytes > windowBytes) {
        await this.#nextChange(signal)
        this.#throwIfBroken()
      }
    } finally {
      cancel()
    }
  }

  async read({ signal }: Abortable = {}): Promise<Uint8Array[] | undefined> {
    signal?.throwIfAborted()
    for (;;) {
      if (this.#unread.length > 0) return this.#take()
      this.#throwIfBroken()
      if (this.#hasOtherClosed) return undefined
      await this.#nextChange(signal)
    }
  }

  async close(): Promise<void> {
    this.#throwIfBroken()
    if (this.#hasClosed) return

    this.#hasClosed = true
    const { other } = this
    this.#transmit(0, () => other.#receiveClose())
    this.#stream.finished()
  }

  abort(reason: Error): void {
    if (this.#failure) return

    const { other } = this
    this.#unread = []
    this.break(reason)
    this.#stream.line.signal(other.#host, () =>
      other.break(new SimError('STREAM_BROKEN', 'the stream broke: the other side dropped it', { retryable: true })),
    )
  }

  break(reason: Error): void {
    if (this.#failure) return
    // A stream that has already ended normally is not affected when its connection closes.
    if (this.isDone) return

    this.#failure = reason
    this.#gone.abort(reason)
    this.#wakeWaiters()
    this.#stream.finished()
  }

  #send(bytes: Uint8Array): void {
    this.#inFlightBytes += bytes.byteLength
    const { other } = this
    other.#host.machine.tap?.(bytes)
    for (const part of this.#partsOf(bytes)) this.#transmit(part.byteLength, () => other.#arrive(part))
  }

  #partsOf(bytes: Uint8Array): Uint8Array[] {
    if (this.#host.machine.uplink) {
      const count = Math.ceil(bytes.byteLength / packetBytes)
      return Array.from({ length: count }, (_, at) => bytes.subarray(at * packetBytes, (at + 1) * packetBytes))
    }

    // One random number decides both whether to split the write, and where.
    const chance = this.#stream.line.chance()
    const at = chance < splitShare ? Math.floor((chance / splitShare) * bytes.byteLength) : 0
    return at > 0 ? [bytes.subarray(0, at), bytes.subarray(at)] : [bytes]
  }

  #transmit(sizeBytes: number, deliver: () => void): void {
    if (!this.#host.machine.uplink?.isStalled) this.#stream.line.send(this.#lane, sizeBytes, deliver)
  }

  #arrive(bytes: Uint8Array): void {
    if (this.#failure) return
    this.#unread.push(bytes)
    this.#unreadBytes += bytes.byteLength
    this.#wakeWaiters()
  }

  #receiveClose(): void {
    if (this.#failure) return
    this.#hasOtherClosed = true
    this.#wakeWaiters()
    this.#stream.finished()
  }

  #take(): Uint8Array[] {
    const taken = this.#unread
    const { other } = this
    this.#unread = []
    this.#readBytes += this.#unreadBytes
    other.#inFlightBytes -= this.#unreadBytes

    // The window reopens at once. The delay of the acknowledgement is not simulated, since nothing depends on it.
    const wasFull = other.#inFlightBytes + this.#unreadBytes > windowBytes
    if (wasFull && other.#inFlightBytes <= windowBytes) other.#wakeWaiters()
    this.#unreadBytes = 0
    return taken
  }

  #throwIfBroken(): void {
    if (this.#failure) throw this.#failure
  }

  #nextChange(signal: AbortSignal | undefined): Promise<void> {
    return abortable(new Promise<void>((resolve) => this.#waiters.push(resolve)), signal)
  }

  #wakeWaiters(): void {
    const waiting = this.#waiters
    this.#waiters = []
    for (const resolve of waiting) resolve()
  }
}

function connectionLost(): SimError {
  return new SimError('STREAM_BROKEN', 'the connection closed in the middle', { retryable: true })
}
