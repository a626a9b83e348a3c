// A Channel over a libp2p stream: pull-based reads, backpressure in both directions, and no copying. If the connection
// is lost before the other side has ended the stream, a read fails and does not report a normal end.
//
// libp2p's own iterator and onDrain() apply no backpressure, so this uses its events and pause(). Calling pause()
// inside the event that delivers bytes has no effect, so it is called a microtask later.
//
// The stream is aborted if the remote reader stalls. Progress is visible only between two parts of a write, so parts
// start small and grow while they drain quickly. Applications' streams have no such deadline (`followReader`).
import type { Connection, Stream, StreamCloseEvent, StreamMessageEvent } from '@libp2p/interface'
import { Uint8ArrayList } from 'uint8arraylist'
import { type Abortable, abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { handledElsewhere } from '../../base/failures.ts'
import { inParts } from '../../base/frames.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Channel } from '../../core/ports.ts'
import { brokenStreamError, connectionLost, notTaken } from './channel-errors.ts'
import { drained, watchForStall } from './drain.ts'
import { NetError } from './errors.ts'
import { setWindow } from './libp2p/internals.ts'
import { networkLimits } from './limits.ts'
import { windowOf } from './receive-window.ts'

/** A write is sent in parts. These are the initial, smallest and largest sizes of a part. */
const partBytes = { first: 64 * 1024, least: limits.stallBytes, most: 2 * 1024 * 1024 }
/** If a part drains within this time, the next one may be larger. */
const quicklyMs = 1_000

const channels = new WeakMap<Stream, StreamChannel>()
/** For each connection, its channels on which `followReader` was called. */
const applicationChannelsOf = new WeakMap<Connection | Stream, Set<StreamChannel>>()

interface ChannelOptions {
  clock: Clock
  /** The applications' streams of one connection share a budget for unread data. */
  connection?: Connection
  unreadMost?: number
}

/** The number of received but unread bytes in a stream's channel; 0 if it has no channel. */
export function unreadBytesOf(stream: Stream): number {
  return channels.get(stream)?.unreadBytes ?? 0
}

export class StreamChannel implements Channel {
  readonly peer: PeerId
  /** The two ends share no memory, since the bytes cross the network. */
  readonly copies = true
  readonly #stream: Stream
  readonly #connection: Connection | undefined
  readonly #clock: Clock
  readonly #unreadBytesMax: number
  readonly #gone = new AbortController()
  #unread: Uint8Array[] = []
  #unreadBytes = 0
  #partBytes = partBytes.first
  /** The other side has said that it will send no more. */
  #hasRemoteEnded: boolean
  #failure: Error | undefined
  /** Wakes the pending read, if any, when data, the end or an error arrives. */
  #onArrival: (() => void) | undefined
  /** Writes are serialized so that their bytes do not interleave. */
  #lastWrite: Promise<void> = Promise.resolve()
  /** The calls of `write` whose `#sendAll` has not ended. */
  #writesWaiting = 0
  #isClosing = false
  /** Set only for an application's stream (see `followReader`): all such open channels of this connection. */
  #applicationChannels: Set<StreamChannel> | undefined
  #receivedBytes = 0
  #extraWindowBytes = 0

  /** Attaches to the stream synchronously, so that no bytes are lost, whether they arrived earlier or arrive later. */
  constructor(
    stream: Stream,
    peer: PeerId,
    { clock, connection, unreadMost = networkLimits.channelReadBytesMax }: ChannelOptions,
  ) {
    this.peer = peer
    this.#stream = stream
    this.#clock = clock
    this.#unreadBytesMax = unreadMost
    this.#connection = connection

    channels.set(stream, this)
    this.#hasRemoteEnded = stream.remoteWriteStatus === 'closed' && stream.status === 'open'

    stream.addEventListener('message', this.#onMessage)
    stream.addEventListener('remoteCloseWrite', this.#onEnd)
    stream.addEventListener('close', this.#onClose)

    if (stream.status === 'reset') this.#fail(brokenStreamError({ name: 'StreamResetError' }))
    else if (stream.status !== 'open') this.#fail(connectionLost())
  }

  get protocol(): string {
    return this.#stream.protocol
  }

  get unreadBytes(): number {
    return this.#unreadBytes
  }

  get gone(): AbortSignal {
    return this.#gone.signal
  }

  async write(pieces: Uint8Array[], { signal }: Abortable = {}): Promise<void> {
    signal?.throwIfAborted()

    const isFirst = this.#writesWaiting === 0
    this.#writesWaiting++

    // With no earlier write to wait for, start sending synchronously.
    const thisWrite = isFirst
      ? this.#sendAll(pieces, signal)
      : this.#lastWrite.then(() => this.#sendAll(pieces, signal))
    this.#lastWrite = thisWrite.catch(handledElsewhere)
    await thisWrite
  }

  async read({ signal }: Abortable = {}): Promise<Uint8Array[] | undefined> {
    signal?.throwIfAborted()

    for (;;) {
      if (this.#unread.length === 0) this.#resume()
      if (this.#unread.length > 0) return this.#takeUnread()
      if (this.#failure) throw this.#failure
      if (this.#hasRemoteEnded) return undefined
      await this.#arrival(signal)
    }
  }

  async close({ signal }: Abortable = {}): Promise<void> {
    await abortable(this.#lastWrite, signal)
    if (this.#failure) throw this.#failure

    this.#isClosing = true
    try {
      await this.#stream.close(signal ? { signal } : {})
    } catch (error) {
      signal?.throwIfAborted()
      throw this.#failure ?? brokenStreamError(error)
    }
  }

  // Turns a close that this channel did not request into a reset. When libp2p closes a connection, it first ends all
  // its streams as if they were complete.
  resetUnlessClosed(): void {
    const close = this.#stream.close.bind(this.#stream)
    this.#stream.close = async (options) => {
      if (this.#isClosing) await close(options)
      else this.abort(connectionLost())
    }
  }

  /**
   * Marks this as an application's stream. That lifts the deadline for a stalled reader, and sizes the receive window
   * by how much this side has read.
   */
  followReader(): void {
    const owner = this.#connection ?? this.#stream
    this.#applicationChannels = applicationChannelsOf.get(owner) ?? new Set()
    applicationChannelsOf.set(owner, this.#applicationChannels)

    if (this.#stream.status === 'open') this.#applicationChannels.add(this)
  }

  widenWindow(extraBytes: number): void {
    if (extraBytes === this.#extraWindowBytes || this.#applicationChannels) return
    this.#extraWindowBytes = extraBytes

    // A paused stream must be able to buffer all that it was ever granted, or it is reset.
    const windowBytes = limits.streamWindowBytes + extraBytes
    this.#stream.maxReadBufferLength = Math.max(this.#stream.maxReadBufferLength, 2 * windowBytes)
    this.#setWindow(windowBytes)
  }

  abort(reason: Error): void {
    this.#unread = []
    this.#unreadBytes = 0
    this.#fail(reason)
    this.#stream.abort(reason)
  }

  async #sendAll(pieces: Uint8Array[], signal: AbortSignal | undefined): Promise<void> {
    let hasSentAny = false
    try {
      for (const part of inParts(pieces, () => this.#partBytes)) {
        if (this.#stream.writableNeedsDrain) await this.#waitForReader(signal)
        this.#send(part)
        hasSentAny = true
      }

      if (this.#stream.writableNeedsDrain) await this.#waitForReader(signal)
    } catch (error) {
      // A write that is aborted halfway would leave a truncated message on the stream.
      if (hasSentAny && signal?.aborted) this.abort(signal.reason)
      throw error
    } finally {
      this.#writesWaiting--
    }
  }

  /** Waits for the stream to drain and adapts the part size. Aborts the channel if the reader stalls. */
  async #waitForReader(signal: AbortSignal | undefined): Promise<void> {
    const startMs = this.#clock.monotonicMs()

    const hasDeadline = this.#applicationChannels === undefined
    const onStall = (): void => this.abort(notTaken())
    const stopWatching = hasDeadline ? watchForStall(this.#stream, this.#clock, onStall) : undefined
    try {
      while (this.#stream.writableNeedsDrain) await drained(this.#stream, () => this.#failure, signal)
    } finally {
      stopWatching?.()
    }

    const wasQuick = this.#clock.monotonicMs() - startMs < quicklyMs
    this.#partBytes = wasQuick
      ? Math.min(this.#partBytes * 2, partBytes.most)
      : Math.max(this.#partBytes / 2, partBytes.least)
  }

  #send(pieces: Uint8Array[]): void {
    if (this.#failure) throw this.#failure

    try {
      // Send the pieces as one list, so that a small header travels in the same frame as the data after it.
      this.#stream.send(new Uint8ArrayList(...pieces))
    } catch (error) {
      throw this.#failure ?? brokenStreamError(error)
    }
  }

  #arrival(signal: AbortSignal | undefined): Promise<void> {
    if (this.#onArrival) throw new Error('a channel has one reader at a time')

    return new Promise((resolve, reject) => {
      const stop = () => {
        this.#onArrival = undefined
        signal?.removeEventListener('abort', onAbort)
      }
      const onAbort = () => {
        stop()
        reject(signal?.reason)
      }
      this.#onArrival = () => {
        stop()
        resolve()
      }

      signal?.addEventListener('abort', onAbort)
    })
  }

  #takeUnread(): Uint8Array[] {
    const taken = this.#unread
    this.#unread = []
    this.#unreadBytes = 0

    // Resume now, so that more data can arrive while the caller processes these pieces.
    this.#resume()
    this.#grantWindow()
    return taken
  }

  /** After `followReader`: tells the other side how much it may send, by the current load of the connection. */
  #grantWindow(): void {
    if (!this.#applicationChannels || this.#hasRemoteEnded) return

    const waitingBytes = (channel: StreamChannel): number => channel.#unreadBytes + channel.#stream.readBufferLength
    const windowBytes = windowOf({
      streams: this.#applicationChannels.size,
      allUnreadBytes: this.#applicationChannels.values().reduce((sum, channel) => sum + waitingBytes(channel), 0),
      unreadBytes: waitingBytes(this),
      receivedBytes: this.#receivedBytes,
    })
    this.#setWindow(windowBytes)
  }

  #setWindow(bytes: number): void {
    try {
      setWindow(this.#stream, bytes)
    } catch {
      // The update cannot be sent because the connection is closing, which the next read reports.
    }
  }

  #pauseIfFull = () => {
    if (this.#unreadBytes <= this.#unreadBytesMax || this.#stream.readStatus !== 'readable') return
    this.#stream.pause()
  }

  #resume(): void {
    if (this.#stream.readStatus !== 'paused') return

    try {
      this.#stream.resume()
    } catch {
      // The buffered data has been delivered. Only the window update failed, because the connection is closing.
    }
  }

  #onMessage = ({ data }: StreamMessageEvent) => {
    if (data instanceof Uint8Array) this.#unread.push(data)
    else for (const piece of data) this.#unread.push(piece)

    this.#unreadBytes += data.byteLength
    this.#receivedBytes += data.byteLength

    this.#grantWindow()
    if (this.#unreadBytes > this.#unreadBytesMax) queueMicrotask(this.#pauseIfFull)
    this.#onArrival?.()
  }

  #onEnd = () => {
    this.#hasRemoteEnded = true
    this.#onArrival?.()
  }

  #onClose = ({ error }: StreamCloseEvent) => {
    this.#applicationChannels?.delete(this)
    // A close without an error is normal only if the other side had ended the stream before.
    if (error instanceof NetError) this.#fail(error)
    else if (error) this.#fail(brokenStreamError(error))
    else if (!this.#hasRemoteEnded) this.#fail(connectionLost())
    else this.#onArrival?.()
  }

  #fail(reason: Error): void {
    this.#failure ??= reason
    this.#gone.abort(this.#failure)
    this.#onArrival?.()
  }
}
