// The limits and durations of custody (custody.ts) and of its journal of folder states (journal.ts). Custody applies
// only in a cluster where not every member is an admin.

import { dayMs, hourMs, minuteMs } from '../../../base/quantities.ts'
import { times } from '../../../core/times.ts'

export const custodyLimits = {
  /**
   * The most pin requests that a holder remembers by ID for one record. Further requests share one entry, which has the
   * time when any of them was last seen.
   */
  requestsMax: 32,
  /** The most folder states, and the most manifests, in one answer to an admin. */
  answeredMax: 2_048,
  /**
   * How many removed blocks are remembered, so that removing them again takes no further root into custody. They take
   * about 20 MB of memory.
   */
  recentBlocks: 262_144,
  /**
   * A moved copy is freed without custody only if at least this many other machines have proven theirs, because a
   * single one could be dishonest. The minimum does not apply if they are all admins.
   */
  provenCopiesMin: 2,
} as const

export const custodyTimes = {
  /** The minimum duration of custody for a folder whose retention period no admin has stated. */
  folderMs: times.folderKeepMs,
  /**
   * Removals of the same block within this interval share one root in custody. Custody is extended by this interval, so
   * that the last of those removals gets the full retention period too.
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
