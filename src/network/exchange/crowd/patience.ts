// A peer that has some content, the "seeder", may refer a fetcher to other fetchers, the "helpers". This file decides
// when the fetcher stops waiting for its helpers: when the seeder alone would have been clearly faster. It does no I/O.
import type { Referral } from '../blocks-protocol.ts'
import { crowdLimits, crowdTimes } from './limits.ts'

/** Helpers may take this many times as long as the seeder would, because the seeder's speed varies. */
const tolerance = 1.5
/** A helper that was waiting is excused for at most this many times the seeder's time for all owed bytes. */
const excuseFactor = 3
/** The helpers may fall behind by this many times the seeder's time for the oldest block. */
const blockSlackFactor = 2
/** Each regular measurement multiplies the interval until the next one by this. */
const measureBackoff = 3
/** The weight of a sample halves with each such amount of later data. */
const halfLifeBytes = 1024 ** 2

/** The speed at which a seeder has recently sent blocks to this peer. */
export class Speed {
  #bytes = 0
  #ms = 0

  get bytesPerSecond(): number {
    if (this.#bytes < crowdLimits.sampleBytes.least) return crowdLimits.assumedBytesPerSecond
    return (this.#bytes * 1_000) / this.#ms
  }

  add(bytes: number, ms: number): void {
    const weight = 2 ** (-bytes / halfLifeBytes)
    this.#bytes = this.#bytes * weight + bytes
    this.#ms = this.#ms * weight + ms
  }

  replace(bytes: number, ms: number): void {
    this.#bytes = bytes
    this.#ms = ms
  }

  msFor(bytes: number): number {
    return (bytes * 1_000) / this.bytesPerSecond
  }
}

/** `measure`: ask the seeder for a sample. `refuse`: give up on the helper that owes the oldest block. */
export type Verdict = 'wait' | 'measure' | 'refuse'

/** What has happened since the fetch last kept up with the seeder's speed. */
interface Lag {
  ms: number
  bytes: number
  /** The part of `ms` in which the helper was itself waiting. */
  helperWaitedMs: number
  /** True once this lag has led to a measurement of the seeder. */
  isMeasured: boolean
}

const noLag = (): Lag => ({ ms: 0, bytes: 0, helperWaitedMs: 0, isMeasured: false })

export class Patience {
  readonly #speed: Speed
  #lag = noLag()
  /** The time waited and the bytes received since the seeder last sent a block or a sample. */
  #sinceMeasured = { ms: 0, bytes: 0 }
  /** The time waited since any block arrived or a measurement began. */
  #withoutBlockMs = 0
  #measureAfterMs: number = crowdTimes.measureFirstMs

  constructor(speed: Speed) {
    this.#speed = speed
  }

  received(bytes: number, { isFromSeeder }: { isFromSeeder: boolean }): void {
    this.#lag.bytes += bytes
    this.#sinceMeasured.bytes += bytes
    this.#withoutBlockMs = 0
    if (isFromSeeder) this.#sinceMeasured = { ms: 0, bytes: 0 }
  }

  /** Begins a measurement. Returns the size of its sample: what arrives in `sampleMs` at the helpers' recent speed. */
  beginSample(): number {
    const { least, most } = crowdLimits.sampleBytes
    const bytes = Math.round((this.#sinceMeasured.bytes * crowdTimes.sampleMs) / this.#sinceMeasured.ms)

    this.#sinceMeasured = { ms: 0, bytes: 0 }
    this.#withoutBlockMs = 0
    return Math.min(Math.max(bytes, least), most)
  }

  /**
   * Call this every `checkMs` while a helper owes a block. It counts calls instead of reading a clock, so that a pause
   * of this process is not blamed on a helper. `isWaiting`: the helper that owes the oldest block is itself waiting.
   */
  check(oldestReferral: Referral, { isWaiting, owedBytes }: { isWaiting: boolean; owedBytes: number }): Verdict {
    if (isWaiting) this.#lag.helperWaitedMs += crowdTimes.checkMs
    this.#lag.ms += crowdTimes.checkMs
    this.#sinceMeasured.ms += crowdTimes.checkMs
    this.#withoutBlockMs += crowdTimes.checkMs

    // How much longer the helpers have taken than the seeder would have.
    const lostMs = this.#lag.ms - tolerance * this.#speed.msFor(this.#lag.bytes)
    if (lostMs > this.#toleratedLossMs(oldestReferral, owedBytes)) return this.#onOverdue()

    if (lostMs <= 0) this.#startOver()
    return this.#onInTime()
  }

  /** The sum of a fixed slack, extra time for a helper that was waiting, and slack for the size of the block. */
  #toleratedLossMs({ depth, sizeBytes }: Referral, owedBytes: number): number {
    // A helper waits longer the more helpers are between it and the seeder. It gets only a little extra time if the
    // seeder could send the outstanding bytes quickly.
    const { firstMs, perDepthMs } = crowdTimes.waitingSlack
    const excuseLimitMs = Math.min(firstMs + depth * perDepthMs, excuseFactor * this.#speed.msFor(owedBytes))
    const excusedMs = Math.min(this.#lag.helperWaitedMs, excuseLimitMs)

    return crowdTimes.slackMs + excusedMs + blockSlackFactor * this.#speed.msFor(sizeBytes)
  }

  /** The seeder's speed may change, so it is measured when no block arrives for a while, and at growing intervals. */
  #onInTime(): Verdict {
    if (this.#withoutBlockMs >= crowdTimes.quietMs) return 'measure'
    if (this.#sinceMeasured.ms < this.#measureAfterMs) return 'wait'

    this.#measureAfterMs *= measureBackoff
    return 'measure'
  }

  /** The seeder may be the slow one, so it is measured before a helper is blamed. */
  #onOverdue(): Verdict {
    if (this.#lag.isMeasured) {
      this.#startOver()
      return 'refuse'
    }

    this.#lag.isMeasured = true
    return 'measure'
  }

  #startOver(): void {
    this.#lag = noLag()
  }
}
