// Keeps the cost of heads linear when many members have a folder open, as all do with a bucket behind a load balancer.
// If each of them announced every state that it merges, and listed all heads, the cost would be quadratic. Pure.
import { folderLimits } from '../limits.ts'

const crowdLimits = {
  /** With fewer other machines, the savings are not worth a slower recovery from a lost notification. */
  othersMin: 5,
  /** About this many machines list all heads in one period. The others read a single head. */
  listersMax: 4,
  /** What each other machine adds to the interval between the heads of successive commits. */
  committedHeadMsEach: 125,
  /** It must stay below `lagTimes.quietMs`, or the others would take the series of commits for ended. */
  committedHeadMostMs: 3_000,
  /** The time that one member's fetch of the latest state takes at its author, with some slack. */
  mergeMsEach: 150,
  mergesMostMs: 5_000,
} as const

export function isCrowd(others: number): boolean {
  return others >= crowdLimits.othersMin
}

/** How often a machine that stores nothing of the folder lists all heads, in case a notification was missed. */
export function listingIntervalMs(others: number): number {
  return folderLimits.headsEveryMs * Math.max(1, Math.ceil(others / crowdLimits.listersMax))
}

/**
 * The time over which members spread their merges after a series of commits. If all fetched at once, the author would
 * answer late, and each would then search the DHT and ask every other member.
 */
export function mergeWindowMs(others: number): number {
  return Math.min(others * crowdLimits.mergeMsEach, crowdLimits.mergesMostMs)
}

/** The minimum interval between the heads of successive commits. */
export function committedHeadIntervalMs(others: number): number {
  const scaledMs = Math.max(folderLimits.committedHeadMs, others * crowdLimits.committedHeadMsEach)

  return Math.min(scaledMs, crowdLimits.committedHeadMostMs)
}
