// Lets a check wait for the copies that are on their way. On a busy cluster the newest write is never proven, so a
// check that looked only once could never pass. Each item is awaited as it was first seen; later writes do not count.
import { type Clock, sleep } from '../../../base/clock.ts'
import { riskLimits } from './limits.ts'

/** Repeats `isDone` until it is true, or the time is up. Returns its last result. */
export type Patience = (isDone: () => Promise<boolean>) => Promise<boolean>

export const noPatience: Patience = (isDone) => isDone()

export function newPatience(clock: Clock, signal: AbortSignal): Patience {
  // One item without a copy decides the check, so the others need not be awaited.
  let isExhausted = false

  return async (isDone) => {
    const untilMs = clock.monotonicMs() + riskLimits.patienceMs

    while (!(await isDone())) {
      isExhausted ||= clock.monotonicMs() >= untilMs
      if (isExhausted) return false

      await sleep(clock, riskLimits.pollMs, signal)
    }
    return true
  }
}
