// Limits the bytes per second of one direction of block traffic, for all streams together. Streams pass their bytes in
// small slices, in the order of their requests, so each gets an equal share and makes steady progress even if one block
// takes minutes.

import { abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { Turns } from '../../base/turns.ts'
import { exchangeLimits } from './limits.ts'

interface Request {
  bytes: number
  grant: () => void
}

export class Throttle {
  /** Bytes that have been received and wait for their turn. */
  backlogBytes = 0
  readonly #clock: Clock
  #bytesPerSecond = Number.POSITIVE_INFINITY
  /** Monotonic time at which the bytes granted so far will have been transferred at the limit. */
  #busyUntilMs = Number.NEGATIVE_INFINITY
  readonly #requests = new Set<Request>()
  #cancelTimer: (() => void) | undefined
  /** Transfers that are running, followed by those that wait. Each value starts its transfer. */
  readonly #transfers = new Set<() => void>()

  constructor({ clock }: { clock: Clock }) {
    this.#clock = clock
  }

  /** Infinity if there is no limit. */
  get bytesPerSecond(): number {
    return this.#bytesPerSecond
  }

  get isLimited(): boolean {
    return this.bytesPerSecond !== Number.POSITIVE_INFINITY
  }

  get sliceBytes(): number {
    const bytes = Math.ceil((this.bytesPerSecond * exchangeLimits.sliceMs) / 1_000)
    return Math.min(bytes, exchangeLimits.sliceBytesMax)
  }

  /** Sets the rate limit, also for streams that are already waiting. 0 or undefined removes it. */
  limit(bytesPerSecond: number | undefined): void {
    this.#bytesPerSecond = bytesPerSecond || Number.POSITIVE_INFINITY
    this.#startTransfers()
    this.#grantDueRequests()
  }

  /** Resolves when the bytes may pass. */
  async take(bytes: number, signal: AbortSignal): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const request = { bytes, grant: resolve }

    // After an idle period, credit at most `burstMs` of the unused time.
    const wasIdle = this.#requests.size === 0
    if (wasIdle) this.#busyUntilMs = Math.max(this.#busyUntilMs, this.#clock.monotonicMs() - exchangeLimits.burstMs)
    this.#requests.add(request)
    if (wasIdle) this.#grantDueRequests()

    try {
      await abortable(promise, signal)
    } finally {
      const wasNeverGranted = this.#requests.delete(request)
      if (wasNeverGranted) this.#grantDueRequests()
    }
  }

  /**
   * Delays a long transfer until its share of the rate is high enough that its receiver will not treat it as stalled.
   * Otherwise many concurrent transfers at a low rate would all be dropped halfway, again and again.
   */
  async transfer(run: () => Promise<void>, signal: AbortSignal): Promise<void> {
    const { promise, resolve: start } = Promise.withResolvers<void>()
    this.#transfers.add(start)
    this.#startTransfers()

    try {
      await abortable(promise, signal)
      await run()
    } finally {
      this.#transfers.delete(start)
      this.#startTransfers()
    }
  }

  #startTransfers(): void {
    const runningMax = Math.max(1, Math.floor(this.bytesPerSecond / exchangeLimits.shareBytesPerSecondMin))
    // Starting a transfer that is already running has no effect.
    for (const start of this.#transfers.values().take(runningMax)) start()
  }

  #grantDueRequests(): void {
    this.#cancelTimer?.()
    this.#cancelTimer = undefined

    const nowMs = this.#clock.monotonicMs()
    for (const request of this.#requests) {
      const costMs = (request.bytes * 1_000) / this.#bytesPerSecond
      // If the timer fires late, as after a suspend, credit at most `burstMs` of the unused time.
      const dueMs = Math.max(this.#busyUntilMs + costMs, nowMs - exchangeLimits.burstMs)
      if (dueMs > nowMs) {
        this.#cancelTimer = this.#clock.timer(Math.ceil(dueMs - nowMs), () => this.#grantDueRequests())
        return
      }

      this.#busyUntilMs = dueMs
      this.#requests.delete(request)
      request.grant()
    }
  }
}

/** Gives any number of streams the share of one, so that strangers cannot crowd out members. */
export class ThrottleShare extends Throttle {
  readonly #whole: Throttle
  readonly #turns = new Turns()

  constructor(deps: { clock: Clock }, whole: Throttle) {
    super(deps)
    this.#whole = whole
  }

  override get bytesPerSecond(): number {
    return this.#whole.bytesPerSecond
  }

  override take(bytes: number, signal: AbortSignal): Promise<void> {
    return this.#turns.run(() => this.#whole.take(bytes, signal))
  }
}
