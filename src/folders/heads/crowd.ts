// A *head* is the record by which a machine announces its state of a folder. This file keeps the cost of heads linear
// when many members have a folder open, as all do with a bucket behind a load balancer. If each of them announced every
// state that it merges, and listed all heads, the cost would be quadratic. Pure.
import { folderLimits } from '../limits.ts'

const crowdLimits = {
  /** With fewer other machines, the savings are not worth a slower recovery from a lost notification. */
  othersMin: 5,
  /** About this many machines list all heads in one period. The others read a single head. */
  listersMax: 4,
  /** What each other machine adds to the interval between the heads of successive commits. */
  committedHeadMsEach: 125,
  /**
   * The cap on that interval. Above `lagTimes.quietMs`, the others would assume that the series of commits has ended.
   */
  committedHeadMostMs: 3_000,
  /** The time that one member's fetch of the latest state takes at its author, with some slack. */
  mergeMsEach: 150,
  mergesMostMs: 5_000,
} as const

export function isCrowd(otherCount: number): boolean {
  return otherCount >= crowdLimits.othersMin
}

/** How often a machine that stores nothing of the folder lists all heads, in case a notification was missed. */
export function listingIntervalMs(otherCount: number): number {
  return folderLimits.headsEveryMs * Math.max(1, Math.ceil(otherCount / crowdLimits.listersMax))
}

/**
 * The time over which members spread their merges after a series of commits. If all fetched at once, the author would
 * answer late, and each would then search the DHT and ask every other member.
 */
export function mergeWindowMs(otherCount: number): number {
  return Math.min(otherCount * crowdLimits.mergeMsEach, crowdLimits.mergesMostMs)
}

/** The minimum interval between the heads of successive commits. */
export function committedHeadIntervalMs(otherCount: number): number {
  const scaledMs = Math.max(folderLimits.committedHeadMs, otherCount * crowdLimits.committedHeadMsEach)

  return Math.min(scaledMs, crowdLimits.committedHeadMostMs)
}
