// Detects that this machine has slept. On some systems the monotonic clock stops during sleep, so the wall clock jumps
// ahead of it. On others it keeps running, so timers fire late. A jump may also mean that the clock was set, or that a
// virtual machine was restored from a memory snapshot; another copy of this process may then have run meanwhile.
//
// Workers need not check for sleep: src/core/activities.ts polls for it and wakes them all. Code that must know before
// its next action has its own `SleepWatch`.
import type { Clock } from './clock.ts'

export interface Reading {
  nowMs: number
  monotonicMs: number
}

export interface Gap {
  /** How much further the wall clock has moved than the monotonic one. Negative if it was set back. */
  jumpMs: number
  /** How late the second reading came. */
  lateMs: number
}

/** Compares two readings of the clocks. `dueMs` is the monotonic time at which the second was due. */
export function gapBetween(before: Reading | undefined, now: Reading, dueMs: number): Gap {
  const jumpMs = before ? now.nowMs - before.nowMs - (now.monotonicMs - before.monotonicMs) : 0
  return { jumpMs, lateMs: now.monotonicMs - dueMs }
}

export class SleepWatch {
  readonly #clock: Clock
  readonly #leastMs: number
  readonly #isPolled: boolean
  #last: Reading

  /**
   * Set `isPolled` if `take` is called at intervals shorter than `leastMs`. An interval of `leastMs` or more then also
   * counts as sleep.
   */
  constructor(clock: Clock, leastMs: number, { isPolled = false } = {}) {
    this.#clock = clock
    this.#leastMs = leastMs
    this.#isPolled = isPolled
    this.#last = { nowMs: clock.nowMs(), monotonicMs: clock.monotonicMs() }
  }

  /**
   * Returns the gap since the last call if it indicates sleep: the wall clock has jumped by at least `leastMs` in
   * either direction or, with `isPolled`, the last call was at least that long ago. Otherwise returns undefined.
   */
  take(): Gap | undefined {
    const before = this.#last
    this.#last = { nowMs: this.#clock.nowMs(), monotonicMs: this.#clock.monotonicMs() }

    const dueMs = this.#isPolled ? before.monotonicMs : this.#last.monotonicMs
    const gap = gapBetween(before, this.#last, dueMs)
    const hasSlept = Math.max(Math.abs(gap.jumpMs), gap.lateMs) >= this.#leastMs
    return hasSlept ? gap : undefined
  }
}
