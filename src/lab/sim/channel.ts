// The twin of a Channel: the two ends of a stream in the fabric. Bytes arrive in order, now and then cut or joined at
// places where nobody wrote a boundary, and a writer waits while the other side does not read, as TCP makes it wait. What
// is written is copied, so that no peer sees another's memory.
import { type Abortable, abortable } from '../../base/abort.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Channel } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { SimError } from './errors.ts'
import type { Host, Line, Stream } from './fabric.ts'

/** Bytes written and not read by the other side before a writer waits. */
const windowBytes = 256 * 1024
/** Share of writes that arrive in two parts. */
const splitShare = 0.05
/** Where a machine has an uplink, what it writes leaves in pieces of this size. */
const packetBytes = 8 * 1024

export class SimulatedStream implements Stream {
  readonly protocol: string
  readonly line: Line
  readonly #ends: Map<Host, End>

  private constructor(line: Line, opener: Host, protocol: string) {
    this.line = line
    this.protocol = protocol
    const other = line.other(opener)
    const near = new End(this, opener)
    const far = new End(this, other)
    near.other = far
    far.other = near
    this.#ends = new Map([
      [opener, near],
      [other, far],
    ])
    line.streams.add(this)
  }

  /** Asks the other side for the first of the protocols that it speaks; undefined if it speaks none. */
  static open(line: Line, opener: Host, protocols: string[]): Promise<SimulatedStream | undefined> {
    const other = line.other(opener)
    return new Promise((resolve, reject) => {
      const stillOpen = () => line.isOpenAt(opener)
      if (!stillOpen()) return reject(lineLost())
      const waiting = new Waiting(line, opener, reject)
      line.signal(other, () => {
        const protocol = protocols.find((name) => other.accepts(name))
        const stream = protocol === undefined ? undefined : new SimulatedStream(line, opener, protocol)
        line.signal(opener, () => {
          waiting.end()
          resolve(stream)
        })
        if (stream) other.accepted(stream)
      })
    })
  }

  endOf(host: Host): Channel {
    return this.#ends.get(host)!
  }

  lineClosed(host: Host): void {
    this.#ends.get(host)?.break(lineLost())
  }

  /** Both ends have said all they had to say. */
  finished(): void {
    if ([...this.#ends.values()].every(({ isDone }) => isDone)) this.line.streams.delete(this)
  }
}

/** Stands among the streams of a line while one is being opened, to hear that the line closed. */
class Waiting implements Stream {
  readonly protocol = ''
  readonly line: Line
  readonly #host: Host
  readonly #reject: (reason: Error) => void

  constructor(line: Line, host: Host, reject: (reason: Error) => void) {
    this.line = line
    this.#host = host
    this.#reject = reject
    line.streams.add(this)
  }

  end(): void {
    this.line.streams.delete(this)
  }

  lineClosed(host: Host): void {
    if (host !== this.#host) return
    this.end()
    this.#reject(lineLost())
  }
}

class End implements Channel {
  readonly #stream: SimulatedStream
  readonly #host: Host
  readonly #lane: ReturnType<Line['lane']>
  other!: End
  #unread: Uint8Array[] = []
  #unreadBytes = 0
  /** In all. */
  #readBytes = 0
  /** Bytes that this end has sent and the other side has not read. */
  #inFlightBytes = 0
  #isEnded = false
  #hasClosed = false
  #broken: Error | undefined
  readonly #gone = new AbortController()
  #onChange: (() => void)[] = []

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
    return this.#broken !== undefined || (this.#hasClosed && this.#isEnded)
  }

  async write(pieces: Uint8Array[], { signal }: Abortable = {}): Promise<void> {
    signal?.throwIfAborted()
    this.#throwIfBroken()
    if (this.#hasClosed) throw new SimError('STREAM_BROKEN', 'this side of the stream is closed')
    const { uplink } = this.#host.machine
    const bytes = new Uint8Array(Buffer.concat(uplink ? pieces.map(uplink.garble) : pieces))
    if (bytes.byteLength > 0) this.#send(bytes)
    if (this.#inFlightBytes > windowBytes) await this.#taken(signal)
  }

  /** Waits until the other side has read. One that takes next to nothing for a while is dropped, as the port promises. */
  async #taken(signal: AbortSignal | undefined): Promise<void> {
    let readBytes = this.other.#readBytes
    let cancel = () => {}
    const watch = () => {
      cancel = this.#host.clock.timer(times.stallMs, () => {
        if (this.other.#readBytes - readBytes < limits.stallBytes)
          return this.abort(new SimError('NOT_TAKEN', 'the other side takes nothing', { retryable: true }))
        readBytes = this.other.#readBytes
        watch()
      })
    }
    watch()
    try {
      while (this.#inFlightBytes > windowBytes) {
        await this.#change(signal)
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
      if (this.#isEnded) return undefined
      await this.#change(signal)
    }
  }

  async close(): Promise<void> {
    this.#throwIfBroken()
    if (this.#hasClosed) return
    this.#hasClosed = true
    const { other } = this
    this.#put(0, () => other.#end())
    this.#stream.finished()
  }

  abort(reason: Error): void {
    if (this.#broken) return
    const { other } = this
    this.#unread = []
    this.break(reason)
    this.#stream.line.signal(other.#host, () =>
      other.break(new SimError('STREAM_BROKEN', 'the stream broke: the other side dropped it', { retryable: true })),
    )
  }

  break(reason: Error): void {
    if (this.#broken) return
    // A stream that had ended well before its line closed has ended well.
    if (this.isDone) return
    this.#broken = reason
    this.#gone.abort(reason)
    this.#changed()
    this.#stream.finished()
  }

  #send(bytes: Uint8Array): void {
    this.#inFlightBytes += bytes.byteLength
    const { other } = this
    other.#host.machine.tap?.(bytes)
    for (const part of this.#partsOf(bytes)) this.#put(part.byteLength, () => other.#arrive(part))
  }

  #partsOf(bytes: Uint8Array): Uint8Array[] {
    if (this.#host.machine.uplink) {
      const count = Math.ceil(bytes.byteLength / packetBytes)
      return Array.from({ length: count }, (_, at) => bytes.subarray(at * packetBytes, (at + 1) * packetBytes))
    }
    const chance = this.#stream.line.chance()
    const at = chance < splitShare ? Math.floor((chance / splitShare) * bytes.byteLength) : 0
    return at > 0 ? [bytes.subarray(0, at), bytes.subarray(at)] : [bytes]
  }

  #put(sizeBytes: number, deliver: () => void): void {
    if (!this.#host.machine.uplink?.isStalled) this.#stream.line.send(this.#lane, sizeBytes, deliver)
  }

  #arrive(bytes: Uint8Array): void {
    if (this.#broken) return
    this.#unread.push(bytes)
    this.#unreadBytes += bytes.byteLength
    this.#changed()
  }

  #end(): void {
    if (this.#broken) return
    this.#isEnded = true
    this.#changed()
    this.#stream.finished()
  }

  #take(): Uint8Array[] {
    const taken = this.#unread
    const { other } = this
    this.#unread = []
    this.#readBytes += this.#unreadBytes
    other.#inFlightBytes -= this.#unreadBytes
    // The window opens with the acknowledgement; its delay is spared, since nothing depends on it.
    if (other.#inFlightBytes <= windowBytes && other.#inFlightBytes + this.#unreadBytes > windowBytes) other.#changed()
    this.#unreadBytes = 0
    return taken
  }

  #throwIfBroken(): void {
    if (this.#broken) throw this.#broken
  }

  #change(signal: AbortSignal | undefined): Promise<void> {
    return abortable(new Promise<void>((resolve) => this.#onChange.push(resolve)), signal)
  }

  #changed(): void {
    const waiting = this.#onChange
    this.#onChange = []
    for (const resolve of waiting) resolve()
  }
}

function lineLost(): SimError {
  return new SimError('STREAM_BROKEN', 'the connection closed in the middle', { retryable: true })
}
