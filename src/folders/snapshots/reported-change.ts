// A mass change that has a snapshot already, and may be continuing. Its further losses must not be reported again.
import { hasSeen } from '../map/entries.ts'
import type { Vector, Version } from '../map/types.ts'
import { belongsTo, type Extent, extended } from './extent.ts'
import { massLimits } from './limits.ts'

export class ReportedChange {
  /** Until when, by the writers' clocks, a loss belongs to this change. */
  extent: Extent
  /** The writes that its snapshot includes. */
  readonly #vector: Vector
  /** The monotonic times at which it was reported, and at which its last loss was seen. */
  readonly #reportedAtMs: number
  #lastLossAtMs: number

  constructor(vector: Vector, extent: Extent, nowMs: number) {
    this.#vector = vector
    this.extent = extent
    this.#reportedAtMs = nowMs
    this.#lastLossAtMs = nowMs
  }

  /** True if the loss of this version is part of the change. */
  includes(version: Version): boolean {
    return hasSeen(this.#vector, version.dot) && belongsTo(this.extent, version)
  }

  /** Prolongs the change if more files of its snapshot were lost without a long pause. */
  extend(ended: readonly Version[], nowMs: number): void {
    const inSnapshot = ended.filter(({ dot }) => hasSeen(this.#vector, dot))
    const lostAtMs = inSnapshot.map(({ untilMs }) => untilMs)
    this.extent = extended(this.extent, lostAtMs)

    if (ended.some((version) => this.includes(version))) this.#lastLossAtMs = nowMs
  }

  mayContinue(nowMs: number): boolean {
    const hasRecentLoss = nowMs - this.#lastLossAtMs < massLimits.windowMs
    return hasRecentLoss && nowMs - this.#reportedAtMs < massLimits.continuesMs
  }
}
