// Detects from successive observations that this machine has slept, and keeps the time at which it woke up.
import { gapBetween } from '../../../base/sleep.ts'
import { times } from '../../../core/times.ts'
import type { AbsenceSettings } from './absence.ts'

interface TimedObservation {
  monotonicMs: number
  nowMs: number
  /** The monotonic time at which the observation was due. */
  dueMs: number
  settings: AbsenceSettings
}

/** A lower bound, since the tolerance follows the setting `alerts.after`, which may be very short. */
const toleratedLatenessMsMin = 2_000

export class Wakefulness {
  /** True once any sleep has been detected. */
  hasSlept = false
  /** Monotonic time of the first observation after the start or the last sleep. */
  awakeAtMs = 0

  /**
   * Returns the running time since the last observation, and detects a sleep in between: either the wall clock has
   * jumped ahead of the monotonic one, or the observation is much later than it was due.
   */
  advance(last: TimedObservation | undefined, observation: TimedObservation): number {
    const { monotonicMs, dueMs, settings } = observation

    // A sleep must be noticed before it could cause an alert, so a short `alerts.after` lowers the threshold.
    const sleepThresholdMs = Math.min(times.sleptMs, settings['alerts.after'] / 2)
    const toleratedLatenessMs = Math.max(toleratedLatenessMsMin, sleepThresholdMs)

    const { jumpMs, lateMs } = gapBetween(last, observation, dueMs)
    const isLate = settings.presence !== 'always' && lateMs > toleratedLatenessMs
    const hasJumped = jumpMs >= times.sleptMs

    if (!last) {
      this.awakeAtMs = monotonicMs
      return 0
    }

    if (isLate || hasJumped) {
      this.hasSlept = true
      this.awakeAtMs = monotonicMs
    }

    // After a late observation, the monotonic time may include the sleep, so none of it counts.
    return isLate ? 0 : monotonicMs - last.monotonicMs
  }
}
