// The limits and times of the locks that holders enforce. None of them applies to a folder without locks.
// A *notice* in a group's record asks its holders to keep the group's present manifest (list of blocks) for a period.

import { dayMs, hourMs } from '../../../base/quantities.ts'

export const lockLimits = {
  /** The most notices of one mode in a group's record. Further ones are merged, which lengthens them. */
  noticesMax: 8,
  /** How many manifests a holder keeps for one group before it merges some. */
  keptMax: 32,
  /**
   * Holders lengthen a lock's period by this fraction, the *slack*. One notice then covers the locks that begin a
   * little later, so a group that does not change needs few notices.
   */
  slackShare: 1 / 16,
} as const

export const lockTimes = {
  /** The longest slack. */
  slackMostMs: dayMs,
  /** Without an earlier state to compare with, a lock of this age still counts as new. */
  recentMs: hourMs,
} as const
