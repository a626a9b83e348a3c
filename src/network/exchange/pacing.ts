// How fast background fetches may ask. All of one exchange share a token bucket: each block is paid for when it is asked
// for, by a guess of its size that is put right when it comes, and the bucket may go into debt by what was asked last, so
// that any rate carries blocks of any size. Whoever finds it empty waits in line and does not ask; nobody sits on answers,
// and no supplier is thought slow because we are. While fetches of people make progress, the background gets a small
// part of what they get. Foreground fetches only tell what came, unless there is a download limit.
//
// A download limit adds a second bucket for all fetches, which keeps them from asking at the same moment. The throttle enforces
// the rate itself, so nobody asks while it has a backlog.
import type { Clock } from '../../base/clock.ts'
import { limits } from '../../core/limits.ts'
import { times } from '../../core/times.ts'
import { exchangeLimits } from './limits.ts'
import type { Throttle } from './throttle.ts'

/** Blocks are asked for by the handful: the bucket fills for at least so long between two of them. */
const paceEveryMs = 50
/** What an idle bucket saves up. */
const saveMs = 1_000
/** How often a wait is looked at anew while it depends on what the foreground does. */
const reviewMs = 250
/** The memory of the foreground's speed. */
const meterMs = 1_000

/** Bytes that may be asked for; less than zero is a debt. */
export interface Bucket {
  bytes: number
  atMs: number
}

/** The bucket at a later time. With no bound on the rate there is nothing to save and no debt. Pure. */
export function filled({ bytes, atMs }: Bucket, nowMs: number, bytesPerSecond: number, savedMs = saveMs): Bucket {
  if (bytesPerSecond === Number.POSITIVE_INFINITY) return { bytes: 0, atMs: nowMs }
  const gained = (bytesPerSecond * (nowMs - atMs)) / 1_000
  return { bytes: Math.min(bytes + gained, (bytesPerSecond * savedMs) / 1_000), atMs: nowMs }
}

type Download = Pick<Throttle, 'bytesPerSecond' | 'backlogBytes' | 'isLimited'>

/** What all sessions of one exchange have in common. */
export class Pacing {
  readonly #clock: Clock
  #budget: number
  #bucket: Bucket
  readonly #download: Download
  #downloadBucket: Bucket = { bytes: 0, atMs: Number.NEGATIVE_INFINITY }
  /** Bytes that came to foreground sessions, older ones counting less and less. */
  #foreground: Bucket
  readonly #waiting = new Set<Pace>()
  /** The one whose turn it is, while others wait. */
  #turn: Pace | undefined
  #timer: { dueMs: number; cancel: () => void } | undefined

  constructor(
    { clock, download }: { clock: Clock; download: Download },
    { bytesPerSecond }: { bytesPerSecond: number | undefined },
  ) {
    this.#clock = clock
    this.#download = download
    this.#budget = bytesPerSecond ?? Number.POSITIVE_INFINITY
    this.#bucket = { bytes: 0, atMs: clock.monotonicMs() }
    this.#foreground = { bytes: 0, atMs: Number.NEGATIVE_INFINITY }
  }

  /** Bytes per second for all of the background; undefined: as many as there are. */
  set bytesPerSecond(bytesPerSecond: number | undefined) {
    this.#budget = bytesPerSecond ?? Number.POSITIVE_INFINITY
    if (this.#waiting.size > 0) this.#wait()
  }

  /** `wake` is called when a session that was held may ask again. */
  pace({ background, wake }: { background: boolean; wake: () => void }): Pace {
    return new Pace(this, background, wake)
  }

  get isDownloadLimited(): boolean {
    return this.#download.isLimited
  }

  foregroundCame(bytes: number): void {
    const atMs = this.#clock.monotonicMs()
    this.#foreground = { bytes: this.#recentBytes(atMs) + bytes, atMs }
  }

  /** How many of these blocks it may ask for now; if none, it is in line. */
  most(pace: Pace, blocks: number, guessBytes: number): number {
    const bytes = this.#allowance(pace)
    if (bytes === Number.POSITIVE_INFINITY) return blocks
    const isTurn = this.#waiting.size === 0 || this.#turn === pace
    if (isTurn && bytes > 0) return Math.min(blocks, Math.ceil(bytes / guessBytes))
    this.#waiting.add(pace)
    this.#wait()
    return 0
  }

  isWaiting(pace: Pace): boolean {
    return this.#waiting.has(pace)
  }

  /** Takes from the background's bucket; less than nothing gives back. */
  spendBackground(bytes: number): void {
    if (this.#fill() === Number.POSITIVE_INFINITY) return
    this.#bucket.bytes -= bytes
    if (bytes < 0 && this.#waiting.size > 0) this.#wait()
  }

  /** The same for the bucket of the download limit. */
  spendDownload(bytes: number): void {
    if (this.#download.isLimited) this.#fillDownload().bytes -= bytes
  }

  leave(pace: Pace): void {
    this.#waiting.delete(pace)
    if (this.#waiting.size === 0) this.#stopTimer()
  }

  /** The bytes that a session may ask for now; Infinity if no limit applies to it. */
  #allowance({ isBackground }: Pace): number {
    const isBudgeted = isBackground && this.#fill() !== Number.POSITIVE_INFINITY
    const budgetBytes = isBudgeted ? this.#bucket.bytes : Number.POSITIVE_INFINITY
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

  #fill(): number {
    const nowMs = this.#clock.monotonicMs()
    const bytesPerSecond = Math.min(this.#budget, this.#share(nowMs))
    this.#bucket = filled(this.#bucket, nowMs, bytesPerSecond)
    return bytesPerSecond
  }

  #share(nowMs: number): number {
    if (nowMs - this.#foreground.atMs > times.foregroundQuietMs) return Number.POSITIVE_INFINITY
    const foregroundBytesPerSecond = (this.#recentBytes(nowMs) * 1_000) / meterMs
    const ofLimit = this.#download.bytesPerSecond / exchangeLimits.backgroundPartOfLimit
    return Math.max(
      Math.min(limits.backgroundBytesPerSecond, ofLimit),
      foregroundBytesPerSecond / limits.backgroundPart,
    )
  }

  #recentBytes(nowMs: number): number {
    const { bytes, atMs } = this.#foreground
    return bytes * Math.exp((atMs - nowMs) / meterMs)
  }

  #wait(): void {
    const bytesPerSecond = this.#fill()
    const nowMs = this.#clock.monotonicMs()
    const untilPaidMs = Math.max(0, (-this.#bucket.bytes / bytesPerSecond) * 1_000) + paceEveryMs
    // With a foreground the rate may change at any moment; a budget alone does not.
    const waitMs = bytesPerSecond === this.#budget ? untilPaidMs : Math.min(untilPaidMs, reviewMs)
    const dueMs = nowMs + (this.#download.isLimited ? paceEveryMs : waitMs)
    if (this.#timer && this.#timer.dueMs <= dueMs) return
    this.#stopTimer()
    const cancel = this.#clock.timer(dueMs - nowMs, () => {
      this.#timer = undefined
      this.#giveTurns()
    })
    this.#timer = { dueMs, cancel }
  }

  // First come, first served; who has had its turn and wants more goes to the end of the line.
  #giveTurns(): void {
    for (const pace of [...this.#waiting]) {
      // A foreground fetch that the download limit holds back is not quiet.
      if (!pace.isBackground) this.foregroundCame(0)
      if (this.#allowance(pace) <= 0) continue
      this.#waiting.delete(pace)
      this.#turn = pace
      pace.wake()
      this.#turn = undefined
    }
    if (this.#waiting.size > 0) this.#wait()
  }

  #stopTimer(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }
}

/** The pace of one session. */
export class Pace {
  readonly #pacing: Pacing
  readonly isBackground: boolean
  readonly wake: () => void

  constructor(pacing: Pacing, isBackground: boolean, wake: () => void) {
    this.#pacing = pacing
    this.isBackground = isBackground
    this.wake = wake
  }

  /** True while it may not ask. */
  get isHeld(): boolean {
    return this.#pacing.isWaiting(this)
  }

  /** How many of these blocks may be asked for now. */
  most(blocks: number, guessBytes: number): number {
    return this.#pacing.most(this, blocks, guessBytes)
  }

  /** These bytes, more or less, have been asked for. */
  spend(bytes: number): void {
    if (this.isBackground) this.#pacing.spendBackground(bytes)
    this.#pacing.spendDownload(bytes)
  }

  /** An answer had this many bytes more than was guessed. An excess has already cost its time in the download throttle. */
  correct(bytes: number): void {
    if (this.isBackground) this.#pacing.spendBackground(bytes)
    if (bytes < 0) this.#pacing.spendDownload(bytes)
  }

  /** Requests for these bytes are withdrawn. They may be on the wire already, so they still count towards the download limit. */
  withdraw(bytes: number): void {
    if (this.isBackground) this.#pacing.spendBackground(-bytes)
  }

  /** Bytes have come. */
  came(bytes: number): void {
    if (!this.isBackground) this.#pacing.foregroundCame(bytes)
  }

  /** Leaves the line. */
  close(): void {
    this.#pacing.leave(this)
  }
}
