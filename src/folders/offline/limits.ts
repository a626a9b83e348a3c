// Limits of keeping files available offline, each with its reason. The limit on the number of selected paths is in
// src/folders/limits.ts.

export const offlineLimits = {
  /** Lists among which the files are divided, a prime. A change rewrites one: 16 kB with 100,000 files. */
  lists: 251,
  /** Fetched together. The status advances, and changes are noticed, between such batches. */
  batchFiles: 512,
  batchBytes: 64 * 1024 ** 2,
  /** A batch that gets nothing for this long gives way to the next. */
  patienceMs: 5_000,
  /** The pause before files that could not be fetched are tried again. */
  retry: { firstMs: 1_000, mostMs: 30_000 },
} as const
