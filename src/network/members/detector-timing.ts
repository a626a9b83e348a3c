// The failure detector's clocks, and the reasons to wait longer for a member: lag, and this peer's own bad health.
// Deadlines are in *awake time*, which leaves out the pauses of this process. Lag estimates use the monotonic clock.
import { AwakeTime } from './awake-time.ts'
import { JoinLag, type LagEstimate } from './lag.ts'
import { memberLimits } from './limits.ts'

export class DetectorTiming {
  readonly clock: AwakeTime
  /** The monotonic clock at the current event. */
  monotonicMs = 0
  readonly #joinLag = new JoinLag()
  /** Lifeguard's local health multiplier: 0 is healthy. */
  #healthPenalty = 0

  constructor(monotonicMs: number) {
    this.clock = new AwakeTime(monotonicMs)
  }

  get awakeMs(): number {
    return this.clock.nowMs
  }

  /** Call this at the start of each event. */
  advance(monotonicMs: number): void {
    this.monotonicMs = monotonicMs
    this.clock.advance(monotonicMs)
  }

  noteJoin(): void {
    this.#joinLag.noteJoin(this.monotonicMs)
  }

  /** Lengthens a duration according to this peer's health. */
  slowedMs(healthyMs: number): number {
    return healthyMs * (this.#healthPenalty + 1)
  }

  adjustHealthPenalty(by: number): void {
    this.#healthPenalty = Math.min(Math.max(this.#healthPenalty + by, 0), memberLimits.healthWorst)
  }

  /** The lag that may explain a member's silence: this peer's, the member's, or that of a mass join. */
  lagOf(watched: { lag: LagEstimate; isRefusing: boolean } | undefined): number {
    if (!watched || watched.isRefusing) return 0
    return Math.max(
      this.clock.lag.excessMs(this.monotonicMs),
      watched.lag.excessMs(this.monotonicMs),
      this.#joinLag.excessMs(this.monotonicMs),
    )
  }
}
