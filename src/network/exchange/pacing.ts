// Paces the requests of background fetches, those for which no user waits. A fetch is also called a session.
//
// All background fetches share one token bucket. A block is charged at its estimated size when it is requested, and the
// charge is corrected when it arrives. The last request may overdraw the bucket, so that any rate allows blocks of any
// size. A fetch that finds the bucket empty queues before requesting. Answers are never delayed, so no supplier appears
// slow because of our pacing.
//
// While foreground fetches make progress, the background gets a small fraction of their rate. Foreground fetches are
// only measured, unless there is a download limit.
//
// A download limit adds a second bucket for all fetches, which keeps them from sending requests at the same moment. The
// throttle enforces the rate itself, so no fetch sends requests while the throttle's backlog exceeds `requestAheadMs`
// of traffic.
import type { Clock } from '../../base/clock.ts'
import { exchangeLimits } from './limits.ts'
import type { Throttle } from './throttle.ts'

/** The minimum wait for the bucket to refill, so that blocks are requested in batches. */
const paceEveryMs = 50
/** The bucket's capacity: it holds at most the bytes that it gains in this time. */
const saveMs = 1_000
/** How often a wait is recomputed while the rate depends on foreground fetches. */
const reviewMs = 250
/** The time constant of the moving average of the foreground rate. */
const meterMs = 1_000

/** A token bucket: the bytes that may be requested as of `atMs`. Negative if it is overdrawn. */
export interface Bucket {
  bytes: number
  atMs: number
}

/** The bucket refilled up to `nowMs`. At an unlimited rate it has neither credit nor debt. Pure. */
export function filled({ bytes, atMs }: Bucket, nowMs: number, bytesPerSecond: number, savedMs = saveMs): Bucket {
  if (bytesPerSecond === Number.POSITIVE_INFINITY) return { bytes: 0, atMs: nowMs }

  const gained = (bytesPerSecond * (nowMs - atMs)) / 1_000
  const capacity = (bytesPerSecond * savedMs) / 1_000
  return { bytes: Math.min(bytes + gained, capacity), atMs: nowMs }
}

type Download = Pick<Throttle, 'bytesPerSecond' | 'backlogBytes' | 'isLimited'>

/** The token buckets and the queue that all sessions of one exchange share. */
export class Pacing {
  readonly #clock: Clock
  #backgroundRate: number
  #backgroundBucket: Bucket
  readonly #download: Download
  #downloadBucket: Bucket = { bytes: 0, atMs: Number.NEGATIVE_INFINITY }
  /** Bytes received by foreground sessions, with exponential decay. */
  #foreground: Bucket
  readonly #queue = new Set<Pace>()
  /** The session that is being woken. It may send requests although others are queued. */
  #sessionBeingWoken: Pace | undefined
  #timer: { dueMs: number; cancel: () => void } | undefined

  constructor(
    { clock, download }: { clock: Clock; download: Download },
    { bytesPerSecond }: { bytesPerSecond: number | undefined },
  ) {
    this.#clock = clock
    this.#download = download
    this.#backgroundRate = bytesPerSecond ?? Number.POSITIVE_INFINITY
    this.#backgroundBucket = { bytes: 0, atMs: clock.monotonicMs() }
    this.#foreground = { bytes: 0, atMs: Number.NEGATIVE_INFINITY }
  }

  /** Bytes per second for all background fetches together; undefined is no limit. */
  set bytesPerSecond(bytesPerSecond: number | undefined) {
    this.#backgroundRate = bytesPerSecond ?? Number.POSITIVE_INFINITY
    if (this.#queue.size > 0) this.#scheduleWake()
  }

  /** Creates a session's handle. `wake` is called when the session may send requests again after a wait. */
  pace({ background, wake }: { background: boolean; wake: () => void }): Pace {
    return new Pace(this, background, wake)
  }

  get isDownloadLimited(): boolean {
    return this.#download.isLimited
  }

  foregroundReceived(bytes: number): void {
    const atMs = this.#clock.monotonicMs()
    this.#foreground = { bytes: this.#recentForegroundBytes(atMs) + bytes, atMs }
  }

  /** How many of these blocks a session may request now. If none, the session is queued. */
  most(pace: Pace, blocks: number, guessBytes: number): number {
    const bytes = this.#allowance(pace)
    if (bytes === Number.POSITIVE_INFINITY) return blocks

    const isTurn = this.#queue.size === 0 || this.#sessionBeingWoken === pace
    if (isTurn && bytes > 0) return Math.min(blocks, Math.ceil(bytes / guessBytes))

    this.#queue.add(pace)
    this.#scheduleWake()
    return 0
  }

  isWaiting(pace: Pace): boolean {
    return this.#queue.has(pace)
  }

  /** Charges the background bucket. A negative amount is a refund. */
  spendBackground(bytes: number): void {
    const bytesPerSecond = this.#fillBackground()
    if (bytesPerSecond === Number.POSITIVE_INFINITY) return

    this.#backgroundBucket.bytes -= bytes
    if (bytes < 0 && this.#queue.size > 0) this.#scheduleWake()
  }

  /** Charges the bucket of the download limit. A negative amount is a refund. */
  spendDownload(bytes: number): void {
    if (this.#download.isLimited) this.#fillDownload().bytes -= bytes
  }

  leave(pace: Pace): void {
    this.#queue.delete(pace)
    if (this.#queue.size === 0) this.#stopTimer()
  }

  /** The bytes that a session may ask for now; Infinity if no limit applies to it. */
  #allowance({ isBackground }: Pace): number {
    const isBudgeted = isBackground && this.#fillBackground() !== Number.POSITIVE_INFINITY
    const budgetBytes = isBudgeted ? this.#backgroundBucket.bytes : Number.POSITIVE_INFINITY

    const { isLimited, bytesPerSecond, backlogBytes } = this.#download
    if (!isLimited) return budgetBytes

    const aheadBytes = (bytesPerSecond * exchangeLimits.requestAheadMs) / 1_000
    return Math.min(budgetBytes, this.#fillDownload().bytes, aheadBytes - backlogBytes)
  }

  #fillDownload(): Bucket {
    const nowMs = this.#clock.monotonicMs()
    const { bytesPerSecond } = this.#download
    this.#downloadBucket = filled(this.#downloadBucket, nowMs, bytesPerSecond, exchangeLimits.requestAheadMs)
    return this.#downloadBucket
  }

  /** Refills the background bucket, and returns its current rate. */
  #fillBackground(): number {
    const nowMs = this.#clock.monotonicMs()
    const bytesPerSecond = Math.min(this.#backgroundRate, this.#rateBesideForeground(nowMs))
    this.#backgroundBucket = filled(this.#backgroundBucket, nowMs, bytesPerSecond)
    return bytesPerSecond
  }

  /** The background's rate while foreground fetches run: a fraction of theirs, but no less than a minimum. */
  #rateBesideForeground(nowMs: number): number {
    if (nowMs - this.#foreground.atMs > exchangeLimits.foregroundQuietMs) return Number.POSITIVE_INFINITY

    const foregroundBytesPerSecond = (this.#recentForegroundBytes(nowMs) * 1_000) / meterMs
    const partOfDownloadLimit = this.#download.bytesPerSecond / exchangeLimits.backgroundPartOfLimit
    const leastBytesPerSecond = Math.min(exchangeLimits.backgroundBytesPerSecond, partOfDownloadLimit)
    return Math.max(leastBytesPerSecond, foregroundBytesPerSecond / exchangeLimits.backgroundPart)
  }

  #recentForegroundBytes(nowMs: number): number {
    const { bytes, atMs } = this.#foreground
    return bytes * Math.exp((atMs - nowMs) / meterMs)
  }

  #scheduleWake(): void {
    const bytesPerSecond = this.#fillBackground()
    const nowMs = this.#clock.monotonicMs()
    const dueMs = nowMs + this.#wakeDelayMs(bytesPerSecond)
    if (this.#timer && this.#timer.dueMs <= dueMs) return

    this.#stopTimer()
    const cancel = this.#clock.timer(dueMs - nowMs, () => {
      this.#timer = undefined
      this.#giveTurns()
    })
    this.#timer = { dueMs, cancel }
  }

  /** How long the queued sessions wait, given the current rate of the background bucket. */
  #wakeDelayMs(bytesPerSecond: number): number {
    if (this.#download.isLimited) return paceEveryMs

    // At the configured rate, wait until the bucket is no longer overdrawn.
    const debtBytes = -this.#backgroundBucket.bytes
    const untilPaidMs = Math.max(0, (debtBytes / bytesPerSecond) * 1_000) + paceEveryMs
    if (bytesPerSecond === this.#backgroundRate) return untilPaidMs

    // A rate that is derived from foreground fetches can change at any moment, so check again sooner.
    return Math.min(untilPaidMs, reviewMs)
  }

  // Wakes the queued sessions in order. A session that wants more after its turn rejoins at the end of the queue.
  #giveTurns(): void {
    for (const pace of [...this.#queue]) {
      // A foreground fetch that waits for the download limit still counts as active.
      if (!pace.isBackground) this.foregroundReceived(0)
      if (this.#allowance(pace) <= 0) continue

      this.#queue.delete(pace)
      this.#sessionBeingWoken = pace
      pace.wake()
      this.#sessionBeingWoken = undefined
    }

    if (this.#queue.size > 0) this.#scheduleWake()
  }

  #stopTimer(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }
}

/** One session's handle on the shared `Pacing`. */
export class Pace {
  readonly #pacing: Pacing
  readonly isBackground: boolean
  readonly wake: () => void

  constructor(pacing: Pacing, isBackground: boolean, wake: () => void) {
    this.#pacing = pacing
    this.isBackground = isBackground
    this.wake = wake
  }

  /** True while the session is queued and may not send requests. */
  get isHeld(): boolean {
    return this.#pacing.isWaiting(this)
  }

  /** How many of these blocks may be asked for now. */
  most(blocks: number, guessBytes: number): number {
    return this.#pacing.most(this, blocks, guessBytes)
  }

  /** Charges the estimated size of the blocks just requested. */
  spend(bytes: number): void {
    if (this.isBackground) this.#pacing.spendBackground(bytes)
    this.#pacing.spendDownload(bytes)
  }

  /**
   * Corrects a charge once the answer has arrived. `bytes` is the actual size minus the estimate. The download bucket
   * is corrected only if the estimate was too high, because the throttle has already delayed any excess bytes.
   */
  correct(bytes: number): void {
    if (this.isBackground) this.#pacing.spendBackground(bytes)
    if (bytes < 0) this.#pacing.spendDownload(bytes)
  }

  /**
   * Refunds canceled requests to the background bucket. The download bucket gets no refund, since the bytes may be on
   * the wire already.
   */
  withdraw(bytes: number): void {
    if (this.isBackground) this.#pacing.spendBackground(-bytes)
  }

  /** Records received bytes, to measure the foreground rate. */
  received(bytes: number): void {
    if (!this.isBackground) this.#pacing.foregroundReceived(bytes)
  }

  /** Removes the session from the queue. */
  close(): void {
    this.#pacing.leave(this)
  }
}
