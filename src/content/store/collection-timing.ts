// Decides whether space is short, and when the next garbage collection is due. collection-scheduler.ts acts on it.
// Pure.
import { limits } from '../../core/limits.ts'
import type { DiskSpace } from '../../core/reserves.ts'
import { times } from '../../core/times.ts'
import { formatSize } from '../../core/units.ts'
import type { Garbage } from './garbage.ts'
import { storeLimits, storeTimes } from './limits.ts'

export interface Usage {
  ownBytes: number
  capacity: number
  isUnderPressure: boolean
  garbage: Garbage
}

/** The last collection, or the start of the peer if there was none. */
export interface LastCollection {
  endedMs: number
  /** Undefined if no collection has run yet. */
  tookMs: number | undefined
  /** The garbage estimate when the collection began. */
  garbage: Garbage
}

/** The pause after a collection is this many times its duration, so collections take at most a fifth of the time. */
export const pauseFactor = 4

/** A message that says why space is short; undefined if there is enough. */
export function pressure(ownBytes: number, capacity: number, { freeBytes, totalBytes }: DiskSpace): string | undefined {
  if (ownBytes > capacity * limits.highWaterPart)
    return `the store has ${formatSize(ownBytes)} of ${formatSize(capacity)}`
  if (freeBytes < totalBytes * limits.diskFreePart) return `the disk has only ${formatSize(freeBytes)} left`
  return undefined
}

/** When to collect next; infinite if there is no reason to. `requestDueMs` is the time of an explicit request. */
export function nextCollectionMs(last: LastCollection, usage: Usage, requestDueMs: number | undefined): number {
  const { garbage, isUnderPressure } = usage
  const dueTimesMs: number[] = []

  if (requestDueMs !== undefined) dueTimesMs.push(Math.max(requestDueMs, afterPause(last, times.collectSoonMs)))

  const werePinsRemoved = garbage.pinsRemoved > last.garbage.pinsRemoved
  const isWorthwhile = garbage.bytes >= worthwhileBytes(usage) || (isUnderPressure && werePinsRemoved)
  if (isWorthwhile) dueTimesMs.push(afterPause(last, storeTimes.collectEveryMs))

  // The garbage estimate does not cover replaced roots, although replacing one can release any amount. So if space is
  // short, a replaced root also leads to a collection eventually.
  const haveRootsChanged = garbage.rootsReplaced > last.garbage.rootsReplaced
  if (isUnderPressure && haveRootsChanged) dueTimesMs.push(last.endedMs + storeTimes.collectMostMs)

  return Math.min(Number.POSITIVE_INFINITY, ...dueTimesMs)
}

/** The end of the pause after the last collection. */
function afterPause({ endedMs, tookMs }: LastCollection, leastMs: number): number {
  if (tookMs === undefined) return 0
  return endedMs + Math.max(leastMs, pauseFactor * tookMs)
}

/**
 * The estimated garbage that justifies a collection. It grows with the store, so that the cost of collections is
 * proportional to the bytes written.
 */
function worthwhileBytes({ ownBytes, capacity, isUnderPressure }: Usage): number {
  if (!isUnderPressure) return Math.max(storeLimits.garbageWithoutPressureBytes, ownBytes / 2)

  // The headroom is the space between the point at which space counts as short and the capacity.
  const halfOfHeadroom = (capacity * (1 - limits.highWaterPart)) / 2
  const leastBytes = Math.min(storeLimits.garbageUnderPressureBytes, halfOfHeadroom)
  const shareOfStoreBytes = ownBytes / storeLimits.collectPart
  return Math.max(shareOfStoreBytes, leastBytes)
}
