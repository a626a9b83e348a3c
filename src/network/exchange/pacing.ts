// Decides when a fetch (also called a session) may send its next requests. Only requests are delayed, never answers, so
// that no supplier appears slow because of us. `Pacing` has the shared state, and each session holds a `Pace` on it.
//
// There are two token buckets:
// - The background bucket is shared by the fetches for which no user waits. While foreground fetches make progress, it
//   fills at only a small fraction of their rate.
// - The download bucket applies to all fetches, if the user has set a download limit. throttle.ts enforces that limit
//   as bytes arrive. This bucket only keeps the fetches from requesting much more than the throttle can pass soon.
//
// A block is charged at its estimated size when it is requested, and the charge is corrected when it arrives. The last
// request may overdraw a bucket, so that any rate allows blocks of any size. A fetch that finds a bucket empty queues.
import type { Clock } from '../../base/clock.ts'
import { ForegroundMeter } from './foreground-meter.ts'
import { exchangeLimits } from './limits.ts'
import type { Throttle } from './throttle.ts'

/** The minimum wait for the bucket to refill, so that blocks are requested in batches. */
const paceEveryMs = 50
/** The background bucket holds at most the bytes that it gains in this time. */
const backgroundCapacityMs = 1_000
/** How often a wait is recomputed while the rate depends on foreground fetches. */
const reviewMs = 250

/** A token bucket: the bytes that may be requested as of `atMs`. Negative if it is overdrawn. */
export interface Bucket {
  bytes: number
  atMs: number
}

/** The bucket refilled up to `nowMs`. At an unlimited rate it has neither credit nor debt. Pure. */
export function filled(
  { bytes, atMs }: Bucket,
  nowMs: number,
  bytesPerSecond: number,
  capacityMs = backgroundCapacityMs,
): Bucket {
  if (bytesPerSecond === Number.POSITIVE_INFINITY) return { bytes: 0, atMs: nowMs }

  const gained = (bytesPerSecond * (nowMs - atMs)) / 1_000
  const capacity = (bytesPerSecond * capacityMs) / 1_000
  return { bytes: Math.min(bytes + gained, capacity), atMs: nowMs }
}

type Download = Pick<Throttle, 'bytesPerSecond' | 'backlogBytes' | 'isLimited'>

/** The token buckets and the queue that all sessions of one exchange share. */
export class Pacing {
  readonly #clock: Clock
  #configuredRate: number
  #backgroundBucket: Bucket
  readonly #download: Download
  #downloadBucket: Bucket = { bytes: 0, atMs: Number.NEGATIVE_INFINITY }
  readonly #foreground = new ForegroundMeter()
  readonly #queue = new Set<Pace>()
  /** Set during a session's `wake`, from which it calls `grantOrQueue`. It may then pass the queued sessions. */
  #sessionBeingWoken: Pace | undefined
  #timer: { dueMs: number; cancel: () => void } | undefined

  constructor(
    { clock, download }: { clock: Clock; download: Download },
    { bytesPerSecond }: { bytesPerSecond: number | undefined },
  ) {
    this.#clock = clock
    this.#download = download
    this.#configuredRate = bytesPerSecond ?? Number.POSITIVE_INFINITY
    this.#backgroundBucket = { bytes: 0, atMs: clock.monotonicMs() }
  }

  /** Bytes per second for all background fetches together; undefined is no limit. */
  set bytesPerSecond(bytesPerSecond: number | undefined) {
    this.#configuredRate = bytesPerSecond ?? Number.POSITIVE_INFINITY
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
    this.#foreground.add(bytes, this.#clock.monotonicMs())
  }

  /** How many of these blocks a session may request now. If none, the session is queued. */
  grantOrQueue(pace: Pace, blocks: number, guessBytes: number): number {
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
    const bytesPerSecond = this.#refillBackground()
    if (bytesPerSecond === Number.POSITIVE_INFINITY) return

    this.#backgroundBucket.bytes -= bytes
    if (bytes < 0 && this.#queue.size > 0) this.#scheduleWake()
  }

  /** Charges the bucket of the download limit. A negative amount is a refund. */
  spendDownload(bytes: number): void {
    if (!this.#download.isLimited) return

    this.#refillDownload()
    this.#downloadBucket.bytes -= bytes
  }

  leave(pace: Pace): void {
    this.#queue.delete(pace)
    if (this.#queue.size === 0) this.#stopTimer()
  }

  /** The bytes that a session may ask for now; Infinity if no limit applies to it. */
  #allowance({ isBackground }: Pace): number {
    const backgroundBytes = isBackground ? this.#backgroundAllowance() : Number.POSITIVE_INFINITY

    const { isLimited, bytesPerSecond, backlogBytes } = this.#download
    if (!isLimited) return backgroundBytes

    // The bytes that wait in the throttle must not exceed what it passes in `requestAheadMs`.
    const backlogBytesMax = (bytesPerSecond * exchangeLimits.requestAheadMs) / 1_000
    this.#refillDownload()
    return Math.min(backgroundBytes, this.#downloadBucket.bytes, backlogBytesMax - backlogBytes)
  }

  #backgroundAllowance(): number {
    const bytesPerSecond = this.#refillBackground()
    if (bytesPerSecond === Number.POSITIVE_INFINITY) return Number.POSITIVE_INFINITY

    return this.#backgroundBucket.bytes
  }

  #refillDownload(): void {
    const nowMs = this.#clock.monotonicMs()
    const { bytesPerSecond } = this.#download
    this.#downloadBucket = filled(this.#downloadBucket, nowMs, bytesPerSecond, exchangeLimits.requestAheadMs)
  }

  /** Refills the background bucket, and returns the bytes per second at which it fills now. */
  #refillBackground(): number {
    const nowMs = this.#clock.monotonicMs()
    const bytesPerSecond = Math.min(this.#configuredRate, this.#foreground.backgroundRate(this.#download, nowMs))
    this.#backgroundBucket = filled(this.#backgroundBucket, nowMs, bytesPerSecond)
    return bytesPerSecond
  }

  #scheduleWake(): void {
    const bytesPerSecond = this.#refillBackground()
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
    if (bytesPerSecond === this.#configuredRate) return untilPaidMs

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

  /**
   * How many of these blocks, each of about `guessBytes`, may be requested now. If none, the session is queued, and
   * `wake` is called at its turn.
   */
  most(blocks: number, guessBytes: number): number {
    return this.#pacing.grantOrQueue(this, blocks, guessBytes)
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
