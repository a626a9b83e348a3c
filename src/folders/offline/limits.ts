// Limits of keeping files available offline, each with its reason. The limit on the number of selected paths is in
// src/folders/limits.ts.

export const offlineLimits = {
  /**
   * The number of lists that the selected files are hashed into; a prime. A changed file rewrites only its own list,
   * which takes 16 kB in a selection of 100,000 files.
   */
  lists: 251,
  /**
   * Files are fetched in batches, limited by this count and by `batchBytes`. The status advances, and changes to the
   * folder are noticed, between batches.
   */
  batchFiles: 512,
  batchBytes: 64 * 1024 ** 2,
  /** A batch that receives nothing for this long is abandoned for the next. */
  patienceMs: 5_000,
  /** The pause before files that could not be fetched are tried again. */
  retry: { firstMs: 1_000, mostMs: 30_000 },
} as const
