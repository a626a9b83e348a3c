// Decides when a problem is announced and when it is reported as resolved. An incident is the alert state of one
// problem. Each alert is sent once, usually after the state has been stable for a while. A recurring problem must stay
// absent longer each time to count as resolved. Pure.
import { alertLimits } from '../problems/limits.ts'

export interface Incident {
  /** `pending`: not announced yet. `clearing`: announced, but no longer listed. `closed`: kept in case it recurs. */
  state: 'pending' | 'open' | 'clearing' | 'closed'
  /** Monotonic time at which the incident entered `state`. */
  sinceMs: number
  /** How often the problem has been resolved. The count is forgotten after `rememberedMs` without a recurrence. */
  repeats: number
}

export interface Moment {
  nowMs: number
  holdMs: number
  /** False while a problem may be missing from the list only because its check has not run yet. */
  isComplete: boolean
}

export interface Step {
  /** The updated incident, or undefined if the caller should delete it. */
  incident: Incident | undefined
  event?: 'begin' | 'end'
  /** When to call `nextStep` again, unless the list of problems changes first. */
  dueMs?: number
}

/**
 * Advances one incident. `listed` is undefined if the problem is not in the current list. With `hasWaited`, the problem
 * lasted a while before it was listed, so it is announced without waiting for `holdMs`.
 */
export function nextStep(
  before: Incident | undefined,
  listed: { hasWaited: boolean } | undefined,
  { nowMs, holdMs, isComplete }: Moment,
): Step {
  const { state = 'closed', repeats = 0, sinceMs = nowMs } = before ?? {}
  const enter = (next: Incident['state']): Incident => ({
    state: next,
    repeats,
    sinceMs: next === state ? sinceMs : nowMs,
  })
  const isAnnounced = state === 'open' || state === 'clearing'

  if (listed && isAnnounced) return { incident: enter('open') }
  if (listed) {
    const waitMs = listed.hasWaited ? 0 : holdMs
    const dueMs = enter('pending').sinceMs + waitMs
    if (dueMs > nowMs) return { incident: enter('pending'), dueMs }

    return { incident: enter('open'), event: 'begin' }
  }

  if (!isAnnounced) {
    const isRemembered = repeats > 0 && nowMs - enter('closed').sinceMs < alertLimits.rememberedMs
    return { incident: isRemembered ? enter('closed') : undefined }
  }

  if (!isComplete) return { incident: before }

  const quietMs = Math.min(holdMs * alertLimits.holdFactor ** repeats, alertLimits.holdMostMs)
  const dueMs = enter('clearing').sinceMs + quietMs
  if (dueMs > nowMs) return { incident: enter('clearing'), dueMs }

  return { incident: { ...enter('closed'), repeats: repeats + 1 }, event: 'end' }
}
