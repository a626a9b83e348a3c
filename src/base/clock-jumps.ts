// Notices that the wall clock has moved without the monotonic clock. The machine has then slept, its clock was set, or it is a
// virtual machine that was restored with its memory, and another copy of this process may have run meanwhile.
import type { Clock } from './clock.ts'

export class ClockJumps {
  readonly #clock: Clock
  readonly #leastMs: number
  #offsetMs: number

  constructor(clock: Clock, leastMs: number) {
    this.#clock = clock
    this.#leastMs = leastMs
    this.#offsetMs = clock.nowMs() - clock.monotonicMs()
  }

  /** True if the clock has jumped since the last call. */
  take(): boolean {
    const beforeMs = this.#offsetMs
    this.#offsetMs = this.#clock.nowMs() - this.#clock.monotonicMs()
    return Math.abs(this.#offsetMs - beforeMs) >= this.#leastMs
  }
}
