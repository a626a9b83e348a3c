// The limits and times of the locks that holders enforce, each with its reason.
// None of them applies to a folder without locks.

import { dayMs, hourMs } from '../../../base/quantities.ts'

export const lockLimits = {
  /** Notices of one mode in a group's record. Further ones are merged, which lengthens them. */
  noticesMax: 8,
  /** Manifests that a holder keeps for one group before it merges some. */
  keptMax: 32,
  /** Holders lengthen a lock's period by this fraction, so that a group which does not change needs few notices. */
  slackShare: 1 / 16,
} as const

export const lockTimes = {
  slackMostMs: dayMs,
  /** Without an earlier state to compare with, a lock of this age still counts as new. */
  recentMs: hourMs,
} as const
