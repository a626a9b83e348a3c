// Measures the rate of the foreground fetches, for which a user waits, and derives from it how fast the background
// fetches may run beside them.

import { exchangeLimits } from './limits.ts'
import type { Throttle } from './throttle.ts'

/** The time constant of the moving average. */
const meterMs = 1_000

export class ForegroundMeter {
  /** The bytes that had been received at `#atMs`. Older bytes count less, by exponential decay. */
  #bytes = 0
  #atMs = Number.NEGATIVE_INFINITY

  add(bytes: number, nowMs: number): void {
    this.#bytes = this.#recentBytes(nowMs) + bytes
    this.#atMs = nowMs
  }

  /** In bytes per second: a fraction of the foreground rate, but no less than a minimum. Infinity if all is quiet. */
  backgroundRate(download: Pick<Throttle, 'bytesPerSecond'>, nowMs: number): number {
    const isQuiet = nowMs - this.#atMs > exchangeLimits.foregroundQuietMs
    if (isQuiet) return Number.POSITIVE_INFINITY

    const foregroundRate = (this.#recentBytes(nowMs) * 1_000) / meterMs
    const fractionOfForeground = foregroundRate / exchangeLimits.backgroundPart

    // Under a low download limit, the minimum is a fraction of that limit.
    const fractionOfLimit = download.bytesPerSecond / exchangeLimits.backgroundPartOfLimit
    const minimumRate = Math.min(exchangeLimits.backgroundBytesPerSecond, fractionOfLimit)
    return Math.max(minimumRate, fractionOfForeground)
  }

  #recentBytes(nowMs: number): number {
    return this.#bytes * Math.exp((this.#atMs - nowMs) / meterMs)
  }
}
