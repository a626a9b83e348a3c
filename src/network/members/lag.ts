// Estimates the "lag" of a process: how far it is behind with its work, judging by delays of its timers or answers.
// A single incident, such as a pause or a cut link, says nothing about what follows and is ignored. Repeated delays
// raise the estimate at once, and it then decays. The caller supplies all clock readings.
import { memberLimits, memberTimes } from './limits.ts'

/**
 * A delay counts as at most this many times the one before it, so that one long pause among short ones weighs little.
 */
const growthMax = 4

export class LagEstimate {
  readonly #normalMs: number
  #lastDelay = { delayMs: 0, endMs: Number.NEGATIVE_INFINITY }
  /** The estimate at the end of the last delay. */
  #peakMs = 0
  /** The last value given to `assume`. It decays separately. */
  #assumed = { delayMs: 0, atMs: Number.NEGATIVE_INFINITY }

  /** Delays of up to `normalMs` are no sign of overload. */
  constructor(normalMs: number) {
    this.#normalMs = normalMs
  }

  /** Records a delay that has just ended. */
  note(delayMs: number, nowMs: number): void {
    // The gap between the end of the last delay and the start of this one. It is negative if they overlap.
    const startMs = nowMs - delayMs
    const sinceLastMs = startMs - this.#lastDelay.endMs
    const isSameIncident = sinceLastMs < 0
    if (delayMs <= this.#normalMs || isSameIncident) return

    const isRepeated = sinceLastMs < memberTimes.lagRepeatsWithinMs
    const countedMs = isRepeated ? Math.min(delayMs, growthMax * this.#lastDelay.delayMs, memberTimes.lagMostMs) : 0
    this.#peakMs = Math.max(this.#decayedPeakMs(nowMs), countedMs)
    this.#lastDelay = { delayMs, endMs: nowMs }
  }

  /** Raises the estimate on other evidence than a delay. */
  assume(delayMs: number, nowMs: number): void {
    this.#assumed = { delayMs, atMs: nowMs }
  }

  /** The delay to expect beyond the normal one. 0 for a healthy process. */
  excessMs(nowMs: number): number {
    const assumedMs = decayed(this.#assumed.delayMs, nowMs - this.#assumed.atMs)

    return Math.max(this.#normalMs, this.#decayedPeakMs(nowMs), assumedMs) - this.#normalMs
  }

  #decayedPeakMs(nowMs: number): number {
    return decayed(this.#peakMs, nowMs - this.#lastDelay.endMs)
  }
}

function decayed(delayMs: number, ageMs: number): number {
  return delayMs / 2 ** (ageMs / memberTimes.lagHalfLifeMs)
}

/** The lag to expect of every member right after many have joined, even before any of them has answered late. */
export class JoinLag {
  readonly #estimate = new LagEstimate(memberTimes.probeDirectMs)
  #joinsMs: number[] = []

  noteJoin(nowMs: number): void {
    const recentMs = this.#joinsMs.filter((atMs) => nowMs - atMs < memberTimes.massJoinWithinMs)
    this.#joinsMs = [...recentMs, nowMs].slice(-memberLimits.massJoinMin)

    if (this.#joinsMs.length === memberLimits.massJoinMin) this.#estimate.assume(memberTimes.assumedLagMs, nowMs)
  }

  excessMs(nowMs: number): number {
    return this.#estimate.excessMs(nowMs)
  }
}
