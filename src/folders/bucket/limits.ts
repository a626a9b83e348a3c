// The limits of versioned objects and of a bucket's settings.
// Unless a reason is given, they are those of Amazon S3.

import { dayMs } from '../../base/quantities.ts'

export const bucketLimits = {
  keyBytesMax: 1_024,
  tagsMax: 10,
  /** In UTF-16 code units. */
  tagNameCharactersMax: 128,
  tagValueCharactersMax: 256,
  rulesMax: 1_000,
  /**
   * The maximum size of a bucket's lifecycle rules, CORS rules or tags. They are stored in pieces that fit into the
   * `extension` field of a map entry.
   */
  documentBytesMax: 512 * 1024,
  pieceBytes: 16 * 1024,
  /**
   * How many superseded entries a row of the bucket tree collects before they are purged. They all have the same
   * content, so only the last one is needed. They are not purged at once because each purge leaves a marker in the row.
   */
  revisionsKept: 4,
  /** How many of a key's latest versions are searched for the result of a write that its client repeats. */
  recentVersions: 100,
  /** Clients empty a bucket from the newest version to the oldest. Deletions within this time are undone together. */
  undoneTogetherMs: 600_000,
  /**
   * If the clock jumps past the end of a lock or lifecycle period, that period still has to pass in proven time (time
   * that a clock jump cannot advance). This caps that wait. Holders, which enforce locks separately, have no such cap.
   */
  clockDoubtMs: 30 * dayMs,
  /** How often an active peer checks for new lifecycle rules or a new day. */
  lifecycleCheckMs: 60_000,
  /** How many versions of a key one commit expires. */
  expiredTogether: 64,
} as const
