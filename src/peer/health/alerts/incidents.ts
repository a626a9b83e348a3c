// Decides when a problem is announced and when it is reported as resolved. An incident is the alert state of one
// problem. Each alert is sent once, usually after the state has been stable for a while. A recurring problem must stay
// absent longer each time to count as resolved. These are pure functions.
//
// The usual sequence is closed → pending → open → clearing → closed. The `begin` alert is sent on entering `open` from
// `pending` or `closed`, and the `end` alert on leaving `clearing` for `closed`.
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
  /** How long a problem must last to be announced, and at least how long it must be gone to count as resolved. */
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
  /** The incident in the given state. Its time is kept if it is in that state already. */
  const incidentIn = (next: Incident['state']): Incident => ({
    state: next,
    repeats,
    sinceMs: next === state ? sinceMs : nowMs,
  })
  const isAnnounced = state === 'open' || state === 'clearing'

  // The problem exists: it stays open, or is announced once it has lasted long enough.
  if (listed && isAnnounced) return { incident: incidentIn('open') }
  if (listed) {
    const waitMs = listed.hasWaited ? 0 : holdMs
    const dueMs = incidentIn('pending').sinceMs + waitMs
    if (dueMs > nowMs) return { incident: incidentIn('pending'), dueMs }

    return { incident: incidentIn('open'), event: 'begin' }
  }

  // It is gone, and no alert is open. Remember it for a while only if it has been resolved before.
  if (!isAnnounced) {
    const isRemembered = repeats > 0 && nowMs - incidentIn('closed').sinceMs < alertLimits.rememberedMs
    return { incident: isRemembered ? incidentIn('closed') : undefined }
  }

  // It is gone, and was announced. It is resolved once it has stayed away long enough.
  if (!isComplete) return { incident: before }

  const quietMs = Math.min(holdMs * alertLimits.holdFactor ** repeats, alertLimits.holdMostMs)
  const dueMs = incidentIn('clearing').sinceMs + quietMs
  if (dueMs > nowMs) return { incident: incidentIn('clearing'), dueMs }

  return { incident: { ...incidentIn('closed'), repeats: repeats + 1 }, event: 'end' }
}
