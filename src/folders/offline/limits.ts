// Limits of keeping files available offline, each with its reason. The limit on the number of selected paths is in
// src/folders/limits.ts.

export const offlineLimits = {
  /** The number of lists that the files are hashed into, a prime. A change rewrites one: 16 kB with 100,000 files. */
  lists: 251,
  /**
   * The size of a batch of files that are fetched together. The status advances, and changes are noticed, between
   * batches.
   */
  batchFiles: 512,
  batchBytes: 64 * 1024 ** 2,
  /** A batch that receives nothing for this long is abandoned for the next. */
  patienceMs: 5_000,
  /** The pause before files that could not be fetched are tried again. */
  retry: { firstMs: 1_000, mostMs: 30_000 },
} as const
