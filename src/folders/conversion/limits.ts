// Limits and periods of making a folder private.
// None of them can make a plain copy go sooner.

export const conversionLimits = {
  /** Blocks about which the members are asked together. */
  blocksProbed: 1_024,
  /** Blocks that are read or fetched at a time, each of up to 2 MiB. */
  blocksAtOnce: 8,
  /** Between attempts. A change of the folder's heads or of the ledger ends the wait. */
  retry: { firstMs: 500, mostMs: 60_000 },
  /** Between searches for blocks that the private folder lacks. Each goes through the whole folder. */
  search: { firstMs: 5_000, mostMs: 3_600_000 },
} as const
