// A network whose streams keep to the upload and download limits. The exchange opens and serves all its streams through
// it, so the limits cover both block protocols. Without a limit, reads and writes pass straight through.
//
// A receiver cannot slow down bytes that are already on the wire. Here they only wait for their turn; pacing.ts sees
// that backlog and holds back further requests.
import { type Abortable, abortable, linkedController } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { inParts } from '../../base/frames.ts'
import { limits } from '../../core/limits.ts'
import { delegating } from '../../core/members-only.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Channel, Network } from '../../core/ports.ts'
import { Throttle } from './throttle.ts'
import { WindowBudget } from './window-budget.ts'

/** The limits that all block traffic of a peer shares. */
export interface Throttles {
  upload: Throttle
  download: Throttle
  windows: WindowBudget
}

export function throttledNetwork(network: Network, throttles: Throttles): Network {
  return {
    ...delegating(network),
    open: async (peer, protocols, options) =>
      new ThrottledChannel(await network.open(peer, protocols, options), throttles),
    handle: (protocol, options, handler) =>
      network.handle(protocol, options, (channel) => handler(new ThrottledChannel(channel, throttles))),
  }
}

interface Backlog {
  slices: Iterator<Uint8Array[], undefined>
  /** The size of the slices that are left. */
  bytes: number
  /** Ends the wait for the throttle when the stream is aborted. */
  aborted: AbortController
}

export class ThrottledChannel implements Channel {
  readonly peer: PeerId
  readonly protocol: string
  readonly copies: boolean
  readonly #channel: Channel
  readonly #throttles: Throttles
  /** The last throttled write, while one is unfinished. Later writes queue behind it. */
  #writing: Promise<void> | undefined
  /** Received bytes that have not passed the throttle. */
  #backlog: Backlog | undefined
  /** This stream's part of the throttle's backlog. */
  #reportedBytes = 0

  constructor(channel: Channel, throttles: Throttles) {
    this.peer = channel.peer
    this.protocol = channel.protocol
    this.copies = channel.copies ?? false
    this.#channel = channel
    this.#throttles = throttles
  }

  get gone(): AbortSignal {
    return this.#channel.gone
  }

  write(pieces: Uint8Array[], options: Abortable = {}): Promise<void> {
    if (!this.#writing && !this.#throttles.upload.isLimited) return this.#channel.write(pieces, options)

    const previous = this.#writing ?? Promise.resolve()
    const written = previous.then(() => this.#writeSlices(pieces, options))

    // `writing` never rejects, so that a failed write does not fail those queued behind it.
    const finish = () => {
      if (this.#writing === writing) this.#writing = undefined
    }
    const writing = written.then(finish, finish)
    this.#writing = writing
    return written
  }

  /** Under a download limit, keeps what the channel returns as a backlog, and returns one slice of it per call. */
  async read(options: Abortable = {}): Promise<Uint8Array[] | undefined> {
    const { download } = this.#throttles

    if (!this.#backlog) {
      const pieces = await this.#channel.read(options)
      if (!pieces || !download.isLimited) return pieces
      this.#startBacklog(pieces)
    }

    const backlog = this.#backlog!
    const slice = backlog.slices.next().value ?? []
    const { signal } = backlog.aborted
    try {
      await abortable(download.take(sizeOf(slice), signal), options.signal)
    } catch (error) {
      // The slice is lost, so the stream cannot continue.
      this.abort(error as Error)
      throw error
    }

    backlog.bytes -= sizeOf(slice)
    if (backlog.bytes === 0) this.#backlog = undefined
    this.#reportBacklog()
    return slice
  }

  async close(options: Abortable = {}): Promise<void> {
    if (this.#writing) await abortable(this.#writing, options.signal)
    await this.#channel.close(options)
  }

  widenWindow(extraBytes: number): void {
    this.#channel.widenWindow?.(extraBytes)
  }

  abort(reason: Error): void {
    this.#backlog?.aborted.abort(reason)
    this.#backlog = undefined
    this.#reportBacklog()
    this.#channel.abort(reason)
  }

  #startBacklog(pieces: Uint8Array[]): void {
    const { download } = this.#throttles
    const slices = inParts(pieces, () => download.sliceBytes)
    this.#backlog = { slices, bytes: sizeOf(pieces), aborted: new AbortController() }

    this.gone.addEventListener('abort', this.#reportBacklog)
    this.#reportBacklog()
  }

  async #writeSlices(pieces: Uint8Array[], { signal }: Abortable): Promise<void> {
    signal?.throwIfAborted()
    const { upload } = this.#throttles
    const { controller, detach } = linkedController(signal)
    // An aborted write may leave a truncated message, so it aborts the whole stream.
    controller.signal.addEventListener('abort', () => this.abort(controller.signal.reason))

    const send = async () => {
      for (const slice of inParts(pieces, () => upload.sliceBytes)) {
        await upload.take(sizeOf(slice), this.gone)
        await this.#channel.write(slice)
      }
    }

    try {
      const isLarge = sizeOf(pieces) > limits.stallBytes
      if (isLarge) await upload.transfer(send, this.gone)
      else await send()
    } finally {
      detach()
    }
  }

  // Updates this stream's part of the throttle's backlog. A broken stream counts as zero: it may never be read to its
  // end, and its bytes would hold back requests forever.
  readonly #reportBacklog = (): void => {
    const bytes = this.gone.aborted ? 0 : (this.#backlog?.bytes ?? 0)
    this.#throttles.download.backlogBytes += bytes - this.#reportedBytes
    this.#reportedBytes = bytes
  }
}

function sizeOf(pieces: Uint8Array[]): number {
  return pieces.reduce((sum, { byteLength }) => sum + byteLength, 0)
}

/** The rates are in bytes per second; 0 or undefined is no limit. */
export function newThrottles(
  clock: Clock,
  rates: { upload?: number | undefined; download?: number | undefined },
): Throttles {
  const throttles = { upload: new Throttle({ clock }), download: new Throttle({ clock }), windows: new WindowBudget() }
  throttles.upload.limit(rates.upload)
  throttles.download.limit(rates.download)
  return throttles
}
