// The limits of versioned objects and of a bucket's settings.
// Unless a reason is given, they are those of Amazon S3.
export const bucketLimits = {
  keyBytesMax: 1_024,
  tagsMax: 10,
  /** In UTF-16 code units. */
  tagNameCharactersMax: 128,
  tagValueCharactersMax: 256,
  rulesMax: 1_000,
  /** Lifecycle rules, CORS rules or a bucket's tags. Each fits into one block. */
  documentBytesMax: 512 * 1024,
} as const
