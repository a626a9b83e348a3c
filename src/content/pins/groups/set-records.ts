// Pure functions on the records of a large pin (the *parent*) and of its groups. See pin-sets.ts.

import { pinLimits } from '../limits.ts'
import { type GroupPin, mergePins, type Pin, withoutRequests } from '../pin.ts'
import type { GroupState } from '../verdict.ts'
import { stagedRequestId } from './record.ts'

/**
 * Merges fields into a pin as if another machine had written them. Unlike overwriting them, this keeps the pin's other
 * requests, and does not revive those that have ended.
 */
export function mergeInto(pin: Pin, fields: Partial<Pin>): Pin {
  return mergePins(pin, { ...pin, ...fields })
}

/** Copies a pin's requests to one of its groups, and ends the temporary request that kept it during the add. Pure. */
export function withRequestsOf(groupPin: GroupPin, parent: Pin, nowMs: number): Pin {
  const { cid, pinRequests, ended, label, set } = parent
  const group = { ...groupPin.group, subject: cid, set }

  const merged = mergeInto(groupPin, { pinRequests, ended, label, group })
  return withoutRequests(merged, ({ id }) => id.startsWith(stagedRequestId), nowMs)
}

/** True if a group names its set, and copying the parent's requests to it would not change its own. */
export function isAligned(groupPin: GroupPin | undefined, parent: Pin): boolean {
  if (groupPin?.group.set === undefined) return false

  const idsOf = ({ pinRequests }: Pin): string => pinRequests.map(({ id }) => id).join()
  const merged = mergeInto(groupPin, { pinRequests: parent.pinRequests, ended: parent.ended })
  return idsOf(merged) === idsOf(groupPin)
}

/** True if the group has a record with at least one pin request. */
export function hasRequests({ pin }: GroupState): boolean {
  return Boolean(pin?.pinRequests.length)
}

/** Reconstructs a parent's record from one of its groups. */
export function parentOf({ pinRequests, ended, label, group }: GroupPin): Pin {
  const sizeBytes = group.placement.setBytes
  return {
    cid: group.subject!,
    sizeBytes,
    pinRequests: pinRequests.slice(0, pinLimits.requestsMax),
    ended,
    holders: [],
    label,
    set: group.set,
  }
}
