// Pure questions about a copy on this peer and the record of its pin, from which reconcile.ts decides whether the copy stays.
import type { PeerId } from '../core/peer.ts'
import { compareRevisions } from './groups/record.ts'
import type { HeldPin } from './held-pin.ts'
import type { DriverReport } from './messages.ts'
import { copiesOf, decodePinOf, isGroup, isTrash, type Pin, turnsOf } from './pin.ts'

export function isAhead(ours: Pin, theirs: Pin | undefined): boolean {
  return isGroup(ours) && isGroup(theirs) && compareRevisions(ours, theirs) > 0
}

/** True for an earlier revision of a group that has too few holders, and has grown beyond the room here. */
export function isOutgrown({ isFull, verified }: HeldPin, pin: Pin): boolean {
  return isFull && verified !== undefined && pin.holders.length < copiesOf(pin)
}

/** True for a whole copy of what somebody wants kept. */
export function isCountedOn({ isHeld, pin }: HeldPin): boolean {
  return isHeld && !isTrash(pin)
}

/** False also for a report that cannot be read. */
export function isToldTrash(key: string, told: DriverReport | undefined): boolean {
  try {
    return told !== undefined && isTrash(decodePinOf(key, told.pin))
  } catch {
    return false
  }
}

/** True for what has been tried to fetch, in vain so far. */
export function isFailing({ isHeld, why }: HeldPin): boolean {
  return !isHeld && why !== undefined
}

/** True for what was being fetched when it was removed. */
export function isHalfTrash({ wasHeld }: HeldPin, pin: Pin | undefined): boolean {
  return !wasHeld && pin !== undefined && isTrash(pin)
}

/** True if one of the wishes that this peer made still stands, if only in the trash. */
export function isWished(kept: Pin, pin: Pin | undefined, self: PeerId): boolean {
  const own = new Set(kept.wishes.flatMap(({ id, by }) => (by === self ? [turnsOf(id).stem] : [])))
  return pin?.wishes.some(({ id }) => own.has(turnsOf(id).stem)) ?? false
}
