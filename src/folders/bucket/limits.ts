// The limits of versioned objects and of a bucket's settings.
// Unless a reason is given, they are those of Amazon S3.
export const dayMs = 86_400_000

export const bucketLimits = {
  keyBytesMax: 1_024,
  tagsMax: 10,
  /** In UTF-16 code units. */
  tagNameCharactersMax: 128,
  tagValueCharactersMax: 256,
  rulesMax: 1_000,
  /** Lifecycle rules, CORS rules or a bucket's tags. They are stored in pieces that fit into an extension. */
  documentBytesMax: 512 * 1024,
  pieceBytes: 16 * 1024,
  /** Earlier entries in a row of the bucket tree. All have the same content, so only the last is needed; a purge leaves a mark. */
  revisionsKept: 4,
  /** Clients empty a bucket from the newest version to the oldest. Deletions within this time are undone together. */
  undoneTogetherMs: 600_000,
  /** How long a clock that has jumped ahead is not believed, for locks and rules with longer periods. Holders have no such limit. */
  clockDoubtMs: 30 * dayMs,
  /** How often an active peer looks for new rules or a new day, and the versions of one key that a commit expires. */
  lifecycleCheckMs: 60_000,
  expiredTogether: 64,
} as const
