// The reads of a mount that are in progress. A call waits only briefly for its read. If that is too short, the call
// fails with an *interim* error code while the read goes on, and the mount repeats the call to get the result.
import { abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { errno } from '../fuse/errno.ts'
import { interim, readLimits } from '../fuse/read-limits.ts'
import type { BlockSource, Request } from './block-source.ts'

interface Read {
  request: Request
  result: Promise<Uint8Array>
  controller: AbortController
  /** Cancels the timer that abandons this read if nobody asks for it again. */
  cancelExpiry?: () => void
}

export class BackgroundReads {
  readonly #deps: { clock: Clock }
  /** By CID and range. A repeated call finds its read here. */
  readonly #reads = new Map<string, Read>()

  constructor(deps: { clock: Clock }) {
    this.#deps = deps
  }

  /** Aborts all reads. Returns their results, so that the caller can wait until they have ended. */
  abandonAll(): Promise<Uint8Array>[] {
    const results = Array.from(this.#reads.values(), ({ result }) => result)
    for (const [key, read] of this.#reads) this.#abandon(key, read)
    return results
  }

  /** Starts the read for `key` or joins it, and waits briefly. Throws an interim code if it is not done by then. */
  async resultOrInterim(
    source: BlockSource,
    key: string,
    signal: AbortSignal,
    work: (request: Request) => Promise<Uint8Array>,
  ): Promise<Uint8Array> {
    signal.throwIfAborted()

    const existing = this.#reads.get(key)
    const read = existing ?? startRead(work)
    this.#reads.set(key, read)
    read.cancelExpiry?.()

    // A new read is unlikely to finish soon while all other fetches are stalled, so it is answered earlier.
    const isLikelyStalled = !existing && source.isStalled()
    const waitMs = isLikelyStalled ? readLimits.stalledInterimMs : readLimits.interimMs
    const bytes = await this.#resultWithin(read, waitMs, signal).catch((error: unknown) => {
      this.#abandon(key, read)
      throw error
    })

    // Only one caller may own the bytes. If a concurrent call has taken or abandoned the read, this one must retry.
    const isStillListed = this.#reads.get(key) === read
    if (!isStillListed) throw errno(interim.moving)

    if (bytes) {
      this.#reads.delete(key)
      return bytes
    }

    this.#abandonUnlessRepeated(key, read)
    throw errno(source.isStalled(read.request) ? interim.stalled : interim.moving)
  }

  /** Resolves with undefined if the read is still in progress after `waitMs`. */
  #resultWithin(read: Read, waitMs: number, signal: AbortSignal): Promise<Uint8Array | undefined> {
    const timeout = Promise.withResolvers<undefined>()
    const cancelTimer = this.#deps.clock.timer(waitMs, () => timeout.resolve(undefined))

    return abortable(Promise.race([read.result, timeout.promise]), signal).finally(cancelTimer)
  }

  /** Starts the read's expiry timer, in place of any that a concurrent call has started. */
  #abandonUnlessRepeated(key: string, read: Read): void {
    read.cancelExpiry?.()
    read.cancelExpiry = this.#deps.clock.timer(readLimits.idleMs, () => this.#abandon(key, read))
  }

  #abandon(key: string, read: Read): void {
    read.cancelExpiry?.()
    read.controller.abort()
    if (this.#reads.get(key) === read) this.#reads.delete(key)
  }
}

function startRead(work: (request: Request) => Promise<Uint8Array>): Read {
  const controller = new AbortController()
  const request = newRequest(controller.signal)
  return { controller, request, result: work(request) }
}

/** `BlockSource` notes in `waits` which block fetches the request is waiting for. */
export function newRequest(signal: AbortSignal): Request {
  return { signal, waits: new Set() }
}
