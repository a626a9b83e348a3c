// Estimates how far a process is behind, from delays of its timers or answers. A single incident, such as a pause or a
// cut link, says nothing about what follows and is ignored. Repeated delays raise the estimate at once, and it then
// decays. The caller supplies all clock readings.
import { memberTimes } from './limits.ts'

/** A delay counts as at most this many times the one before it, so that one long pause among short ones weighs little. */
const growthMax = 4

export class LagEstimate {
  readonly #normalMs: number
  #last = { delayMs: 0, endMs: Number.NEGATIVE_INFINITY }
  #peakMs = 0

  /** Delays of up to `normalMs` are no sign of overload. */
  constructor(normalMs: number) {
    this.#normalMs = normalMs
  }

  /** Records a delay that has just ended. */
  note(delayMs: number, nowMs: number): void {
    const sinceLastMs = nowMs - delayMs - this.#last.endMs
    const isSameIncident = sinceLastMs < 0
    if (delayMs <= this.#normalMs || isSameIncident) return

    const isRepeated = sinceLastMs < memberTimes.lagRepeatsWithinMs
    const countedMs = isRepeated ? Math.min(delayMs, growthMax * this.#last.delayMs, memberTimes.lagMostMs) : 0
    this.#peakMs = Math.max(this.#decayedMs(nowMs), countedMs)
    this.#last = { delayMs, endMs: nowMs }
  }

  /** The delay to expect beyond the normal one. 0 for a healthy process. */
  excessMs(nowMs: number): number {
    return Math.max(0, this.#decayedMs(nowMs) - this.#normalMs)
  }

  #decayedMs(nowMs: number): number {
    return this.#peakMs / 2 ** ((nowMs - this.#last.endMs) / memberTimes.lagHalfLifeMs)
  }
}
