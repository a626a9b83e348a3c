// Limits and periods of making a folder private.
// None of them can cause a plain copy to be released earlier.

export const conversionLimits = {
  /** The number of blocks in one query that asks the members which blocks they have. */
  blocksProbed: 1_024,
  /** Blocks that are read or fetched at a time, each of up to 2 MiB. */
  blocksAtOnce: 8,
  /**
   * The backoff between attempts to advance a conversion. A change of the folder's heads or of the ledger ends the
   * wait.
   */
  retry: { firstMs: 500, mostMs: 60_000 },
  /** The backoff between searches for blocks that the private folder lacks. Each search walks the whole folder. */
  search: { firstMs: 5_000, mostMs: 3_600_000 },
} as const
