// Limits of garbage collection, the cache and references, each with its reason. Those that other components share are in
// src/core/limits.ts.
const MiB = 1024 * 1024

export const storeLimits = {
  /** Deferred rows and roots. Every read of a range looks at all of them. */
  deferredMax: 64,
  /** From this many blocks on, a write under a hash rewrites branch pages of its own, so small blocks are appended instead. */
  slotsFromBlocks: 16_384,
  /** Entries that a collection reads before it lets other work run, and the most that it changes in one transaction. */
  collectBatchBlocks: 1_000,
  /** When space is short, less garbage than this is not worth reading all metadata for. */
  garbageUnderPressureBytes: 16 * MiB,
  /** The same when there is enough space. */
  garbageWithoutPressureBytes: 256 * MiB,
  /** Content that is only read: enough for a web site or an album, and little on any disk. */
  cacheBytesMax: 256 * MiB,
  /** The default of `cache.size`: a film or some hundred photos, and under 2% of a small laptop's disk. */
  recentBytes: 2e9,
  /** A block that a mount has read counts as at least this, which bounds their index in memory to about 1% of `cache.size`. */
  recentBlockBytesMin: 16 * 1024,
  /** Eviction begins before that cache is full, so that reads need not wait, and frees enough to pay for a collection. */
  evictFromPart: 0.9,
  evictToPart: 0.7,
  /** Roughly what a block costs in the catalog besides its bytes. */
  entryBytes: 128,
  /** Collections that only empty the cache take at most this part of the time. */
  cacheCollectingPart: 1 / 50,
  /** Locations that one read tries: a common block can be in thousands of files. */
  locationsTriedMax: 64,
  /** Locations changed in one transaction. */
  locationsBatch: 2_000,
  /** Files remembered as missing, so that their blocks are not offered. */
  missingFilesMax: 16_384,
  /** Files checked for changes in one round of cleaning up locations. */
  filesTidiedMax: 1_024,
  /** A pack is closed at this size, which bounds what the deletion of one small block rewrites. */
  packBytes: MiB,
  /** A home with disks keeps nodes up to this size in its catalog. Larger ones are rare, and mostly content. */
  nodeBytesMax: MiB / 4,
  /** Reads of an added disk that fail in a row before the disk counts as failed. */
  readErrorsMax: 8,
} as const

export const storeTimes = {
  /** Deferred changes get a commit of their own when none has been added for this long. The disk is still spinning then. */
  deferredMs: 10_000,
  /** Reads wait this long for an eviction, and then bypass the cache. Slower evictions take at most a fifth of the time. */
  evictionWaitMs: 750,
  /** How long the blocks of a file that could not be read are not offered. */
  missingFileMs: 60_000,
  /** Locations in a file that has been missing for this long are removed. It may be on a disk that is rarely attached. */
  missingFileExpiryMs: 30 * 24 * 3_600_000,
  /** How often a running peer reads the markers of its disks. Copies on a disk that has gone count for at most this long. */
  diskCheckMs: 2_000,
  /** The same without disks. Adding one ends the wait. */
  noDisksMs: 24 * 3_600_000,
  /** A disk that takes longer to answer has failed. One that has to spin up takes up to half of this. */
  diskAnswerMs: 60_000,
  /** A status or a write waits this long for the check of a disk, and then goes by its last one. */
  diskBriefMs: 1_000,
  /** After this long without an answer, its waiting writes go to another disk. */
  diskSlowMs: 5_000,
  /** A disk that has failed with errors is tried again after this long. */
  diskRetryMs: 60_000,
  /** How often a removal looks whether the last writes to its disk have been committed. */
  diskWritersMs: 250,
} as const
