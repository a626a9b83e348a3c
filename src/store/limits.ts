// Limits of garbage collection, the cache and references, each with its reason. Those that other components share are in
// src/core/limits.ts.
const MiB = 1024 * 1024

export const storeLimits = {
  /** Entries that a collection reads before it lets other work run, and the most that it changes in one transaction. */
  collectBatchBlocks: 1_000,
  /** When space is short, less garbage than this is not worth reading all metadata for. */
  garbageUnderPressureBytes: 16 * MiB,
  /** The same when there is enough space. */
  garbageWithoutPressureBytes: 256 * MiB,
} as const
