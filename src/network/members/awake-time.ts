// Awake time is the monotonic clock minus the time in which this process was paused, so that a local pause does not
// shorten another member's time to answer. Each tick is classified as punctual, late or following a sleep. That needs
// the wall clock too, since some monotonic clocks stop during sleep. The caller supplies all clock readings.
//
// For example, a tick is due at 1000 but fires at 1500. `advance` sets awake time to 1500, and `tick` then deducts the
// pause of 500. From then on, awake time is 500 behind the monotonic clock.
import { gapBetween, type Reading } from '../../base/sleep.ts'
import { times } from '../../core/times.ts'
import { LagEstimate } from './lag.ts'
import { memberTimes } from './limits.ts'

/**
 * The kinds of ticks:
 * - `punctual`: the timer fired on time.
 * - `slept`: the timer was so late, or the wall clock jumped so far, that the machine must have slept.
 * - `behind`: the timer was late for the first time. No deadline may expire at this tick, because answers may have
 *   arrived during the delay and must be read first. Another tick follows shortly.
 * - `late`: the timer was late again, right after a `behind` tick. Deadlines do expire now, or a peer that is always
 *   busy would never detect a failure.
 */
export type Punctuality = 'punctual' | 'late' | 'behind' | 'slept'

export class AwakeTime {
  /** How late the timers of this process fire, by the monotonic clock. */
  readonly lag = new LagEstimate(memberTimes.timerLateMs)
  #awakeMs: number
  /** The total time in which the process was paused: the monotonic clock minus awake time. */
  #pausedMs = 0
  #dueClockMs: number
  /** True after a `behind` tick, which has scheduled an extra tick shortly after it. */
  #awaitsExtraTick = false
  #lastReading: Reading | undefined

  /** Throughout this class, `clockMs` is a reading of the monotonic clock. */
  constructor(clockMs: number) {
    this.#awakeMs = clockMs
    this.#dueClockMs = clockMs
  }

  /** The current awake time. */
  get nowMs(): number {
    return this.#awakeMs
  }

  /** When the next tick is due, on the monotonic clock. */
  get dueMs(): number {
    return this.#dueClockMs
  }

  /** Brings awake time up to date. Call this before handling any event, including a tick. */
  advance(clockMs: number): void {
    this.#awakeMs = Math.max(this.#awakeMs, clockMs - this.#pausedMs)
  }

  /** Classifies a tick, and deducts a pause from awake time. Call this when the timer fires, even before `dueMs`. */
  tick(clockMs: number, wallMs: number): Punctuality {
    const reading: Reading = { nowMs: wallMs, monotonicMs: clockMs }
    // `lateMs` is how late the timer fired. `jumpMs` is how far the wall clock has jumped since the last tick.
    const { jumpMs, lateMs } = gapBetween(this.#lastReading, reading, this.#dueClockMs)
    this.#lastReading = reading

    const punctuality = this.#punctualityOf(lateMs, jumpMs)
    this.#awaitsExtraTick = punctuality === 'behind'

    // `advance` has counted the delay as awake time, so take it out again. The delay of a `late` tick stays in, so that
    // deadlines come closer even under constant load.
    const wasPaused = lateMs > memberTimes.timerLateMs && punctuality !== 'late'
    if (wasPaused) {
      this.#pausedMs += lateMs
      this.#awakeMs -= lateMs
    }

    if (punctuality === 'behind') this.#dueClockMs = clockMs + memberTimes.timerLateMs
    if (punctuality !== 'slept') this.lag.note(lateMs, clockMs)
    return punctuality
  }

  #punctualityOf(lateMs: number, jumpMs: number): Punctuality {
    if (Math.max(lateMs, jumpMs) >= times.sleptMs) return 'slept'

    const isLate = lateMs > memberTimes.timerLateMs
    if (!isLate) return 'punctual'
    return this.#awaitsExtraTick ? 'late' : 'behind'
  }

  /** Sets the time of the next tick, given in awake time. Does nothing after a `behind` tick, which sets it itself. */
  schedule(dueAwakeMs: number): void {
    if (this.#awaitsExtraTick) return

    const wantedClockMs = this.#toClockMs(dueAwakeMs)
    const nowClockMs = this.#toClockMs(this.#awakeMs)

    // The caller may have shortened a deadline so that it lies in the past. That must not look like a late timer, so
    // the tick is due now at the earliest. Only a tick that is overdue already may keep its earlier time.
    const isOverdue = this.#dueClockMs < nowClockMs
    const earliestClockMs = isOverdue ? this.#dueClockMs : nowClockMs
    this.#dueClockMs = Math.max(wantedClockMs, earliestClockMs)
  }

  /** Converts awake time to the monotonic clock. */
  #toClockMs(awakeMs: number): number {
    return awakeMs + this.#pausedMs
  }
}
