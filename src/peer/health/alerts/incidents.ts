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
  moment: Moment,
): Step {
  const incident = before ?? { state: 'closed', repeats: 0, sinceMs: moment.nowMs }
  const isAnnounced = incident.state === 'open' || incident.state === 'clearing'

  if (listed && isAnnounced) return { incident: inState(incident, 'open', moment) }
  if (listed) return announceWhenDue(incident, listed, moment)
  if (!isAnnounced) return closeUnannounced(incident, moment)
  if (!moment.isComplete) return { incident }

  return resolveWhenDue(incident, moment)
}

/** The problem exists, and is announced once it has lasted long enough. */
function announceWhenDue(incident: Incident, { hasWaited }: { hasWaited: boolean }, moment: Moment): Step {
  const pending = inState(incident, 'pending', moment)
  const waitMs = hasWaited ? 0 : moment.holdMs
  const dueMs = pending.sinceMs + waitMs
  if (dueMs > moment.nowMs) return { incident: pending, dueMs }

  return { incident: inState(incident, 'open', moment), event: 'begin' }
}

/** The problem is gone, and no alert is open. It is remembered for a while only if it has been resolved before. */
function closeUnannounced(incident: Incident, moment: Moment): Step {
  const closed = inState(incident, 'closed', moment)
  const isRemembered = closed.repeats > 0 && moment.nowMs - closed.sinceMs < alertLimits.rememberedMs

  return { incident: isRemembered ? closed : undefined }
}

/** The problem was announced and is gone. It is resolved once it has stayed away long enough. */
function resolveWhenDue(incident: Incident, moment: Moment): Step {
  const { repeats } = incident
  const clearing = inState(incident, 'clearing', moment)
  const quietMs = Math.min(moment.holdMs * alertLimits.holdFactor ** repeats, alertLimits.holdMostMs)
  const dueMs = clearing.sinceMs + quietMs
  if (dueMs > moment.nowMs) return { incident: clearing, dueMs }

  return { incident: { ...inState(incident, 'closed', moment), repeats: repeats + 1 }, event: 'end' }
}

/** The incident in the given state. Its time is kept if it is in that state already. */
function inState(incident: Incident, state: Incident['state'], { nowMs }: Moment): Incident {
  return { state, repeats: incident.repeats, sinceMs: state === incident.state ? incident.sinceMs : nowMs }
}
