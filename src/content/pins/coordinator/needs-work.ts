// Decides whether a pin that is not in memory (a *dormant* pin) is worth loading: whether its coordinator could
// expire it, release a holder, or get another copy made or proven now.
import { hasExpiredRequest, mayBeRemoved } from '../expiry.ts'
import { isTrash } from '../pin.ts'
import type { DecisionInput } from './decide.ts'
import { planFor } from './situation.ts'
import { isWorthAsking, type TrackedPin } from './tracked-pin.ts'

/**
 * True if the coordinator could do something for a dormant pin now. Holders whose attestations are unknown do not
 * count.
 */
export function needsWork(tracked: TrackedPin, input: DecisionInput): boolean {
  const { pin, answers, isSplit: hasConcurrentValues } = tracked
  // `nowMs` is monotonic, whereas `deadline` has the cluster time, by which pins expire.
  const { presence, deadline, nowMs } = input
  if (hasConcurrentValues) return true
  if (hasExpiredRequest(input, pin, deadline)) return input.mayExpire
  if (isTrash(pin)) return false

  // An ended pin has its holders released once none is merely offline. After that its record can be removed.
  if (pin.pinRequests.length === 0) {
    if (pin.holders.length === 0) return mayBeRemoved(input, pin, deadline.nowMs)
    return pin.holders.every((peer) => presence.seesPeer(peer) || presence.isGone(peer))
  }

  // A wanted pin needs work if a holder must go, or if an online member can take or prove a copy.
  // An optimistic plan includes the members whose failure is old enough for a retry.
  const retriesFailedMembers = answers.values().some((answer) => isWorthAsking(answer, nowMs))
  const { toAdd, toRemove } = planFor(input, tracked, { nowMs, isOptimistic: retriesFailedMembers })
  const unproven = pin.holders.filter((peer) => !pin.proven?.includes(peer))
  return toRemove.length > 0 || [...toAdd, ...unproven].some((peer) => presence.seesPeer(peer))
}
