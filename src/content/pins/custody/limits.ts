// The limits and durations of custody (custody.ts). In a cluster where not every member is an admin, a member could
// forge the removal of content. So a *holder*, a machine that stores a copy, keeps removed content for a retention
// period: it takes the content's root "into custody". Its *journal* (journal.ts) records which state of a folder was
// current at what time, so that an admin can restore one.

import { dayMs, hourMs, minuteMs } from '../../../base/quantities.ts'
import { times } from '../../../core/times.ts'

export const custodyLimits = {
  /**
   * The most pin requests that a holder remembers by ID for one record. Further requests share one entry, which has the
   * time when any of them was last seen.
   */
  requestsMax: 32,
  /** When an admin asks what a holder has of a folder, the answer lists at most this many states, and as many roots. */
  answeredMax: 2_048,
  /**
   * The size of the cache of removed blocks that are in custody already (about 20 MB of memory). A later change that
   * removes only such blocks need not be taken into custody too; see `custodyTimes.bucketMs`.
   */
  recentBlocks: 262_144,
  /**
   * When a copy moves to other machines, this one skips custody only if so many of them have proven theirs, because a
   * single one could be dishonest. The minimum does not apply if they are all admins.
   */
  provenCopiesMin: 2,
} as const

export const custodyTimes = {
  /** The minimum duration of custody for a folder whose retention period no admin has stated. */
  folderMs: times.folderKeepMs,
  /**
   * Time is divided into intervals of this length. If a block is removed several times in one interval, only the first
   * removal is taken into custody. Custody lasts one interval longer, so that the last gets its full period too.
   */
  bucketMs: hourMs,
  /** How far the clocks of an admin and a holder may differ. */
  skewMs: hourMs,
  /** How often a holder records that it is in touch with the cluster. */
  presenceMs: 2 * minuteMs,
  /** A holder that is out of touch for longer than this records an absence. */
  absenceMs: 5 * minuteMs,
  /** How often all roots in custody are checked for expiry and for an admin's release, in case an event was missed. */
  sweepMs: hourMs,
  /** How long a machine may take to say what it has in custody. */
  askMs: 10_000,
  /**
   * Up to the age `ageMs`, the journal keeps one state per `stepMs`. Each step divides the next, so a state that was
   * dropped is never needed at a coarser resolution.
   */
  resolutions: [
    { ageMs: 10 * minuteMs, stepMs: 1_000 },
    { ageMs: 2 * dayMs, stepMs: minuteMs },
    { ageMs: Number.POSITIVE_INFINITY, stepMs: hourMs },
  ],
} as const
