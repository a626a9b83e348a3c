// Counts the pins that this peer holds and coordinates, for its status. `driven` is the number that it coordinates, and
// `underReplicated` the number of those that lack copies.

import type { TrackedPin } from './coordinator/tracked-pin.ts'
import type { Parts } from './parts.ts'
import { isOfPin, isWanted, setOfKey } from './pin.ts'
import type { PinsSummary } from './ports.ts'

export function summarizePins({ holdings, room, coordinator }: Parts): PinsSummary {
  const wanted = [...coordinator.counted()].filter(([tracked]) => countsInSummary(tracked))
  const short = wanted.filter(([tracked]) => coordinator.isShort(tracked) && !coordinator.isUncounted(tracked))

  const { usedBytes: heldBytes, comingBytes: reservedBytes, capacity } = room
  const pins = withSetsAsOne(holdings.size, [...holdings.groups()])
  return {
    pins,
    heldBytes,
    reservedBytes,
    capacity,
    driven: countTracked(wanted),
    underReplicated: countTracked(short),
  }
}

function countsInSummary({ key, pin }: TrackedPin): boolean {
  if (!isWanted(pin)) return false
  // A large pin is counted through its groups.
  if (pin.set) return false

  // Folders report their own copies.
  const isGroupOfFolder = pin.group !== undefined && !isOfPin(key)
  return !isGroupOfFolder
}

/** Corrects a `total` that includes these groups, so that the groups of one pin or folder count as one. */
function withSetsAsOne(total: number, groups: readonly { key: string }[]): number {
  const sets = new Set(groups.map(({ key }) => setOfKey(key)))
  return total - groups.length + sets.size
}

/** Counts pins. An entry can stand for `count` pins that are alike, of which only one is in memory. */
function countTracked(all: readonly [TrackedPin, count: number][]): number {
  const total = all.reduce((sum, [, count]) => sum + count, 0)
  const groups = all.map(([tracked]) => tracked).filter(({ pin }) => pin.group)
  return withSetsAsOne(total, groups)
}
