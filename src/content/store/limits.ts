// The limits and durations of the store, each with its reason. Those that other components share are in
// src/core/limits.ts and src/core/times.ts. The *catalog* is the store's database, and a *collection* is a garbage
// collection. A *location* is a place in a user's file that contains a block. A *scrub* verifies all blocks over time.

import { dayMs, KiB, MiB } from '../../base/quantities.ts'

export const storeLimits = {
  /** The most changes of rows and roots that can wait in memory for a later commit. Every range read scans them all. */
  deferredMax: 64,
  /**
   * From this many blocks on, small blocks are appended to the catalog in numbered slots, because each write under a
   * hash would rewrite its own B-tree branch pages.
   */
  slotsFromBlocks: 16_384,
  /** Entries that a collection reads before it lets other work run, and the most that it changes in one transaction. */
  collectBatchBlocks: 1_000,
  /** When space is short, less garbage than this is not worth reading all metadata for. */
  garbageUnderPressureBytes: 16 * MiB,
  /** When space is ample, less garbage than this does not trigger a collection. */
  garbageWithoutPressureBytes: 256 * MiB,
  /** Rows of unpinned writes that a collection reads at a time. One row lists the blocks of a whole commit. */
  graceRowsBatch: 64,
  /** While blocks are in a grace period, writers measure the free space each time they have stored this much. */
  graceCheckBytes: MiB,
  /** The default of `cache.fetched`: enough for a web site or an album, and small on any disk. */
  fetchedBytes: 256 * MiB,
  /** In that cache, a smaller block counts as having this size, so that by default its index has 65,536 rows at most. */
  fetchedBlockBytesMin: 4 * KiB,
  /** The default of `cache.size`: a film or some hundred photos, and under 2% of a small laptop's disk. */
  recentBytes: 2e9,
  /**
   * In the mounts' cache, a smaller block counts as having this size. That limits the cache's index to about 1% of
   * `cache.size`.
   */
  recentBlockBytesMin: 16 * 1024,
  /** Eviction from a cache begins when this part of it is full, early enough that reads need not wait. */
  evictFromPart: 0.9,
  /** Eviction shrinks a cache to this part of its size, which frees enough to justify a collection. */
  evictToPart: 0.7,
  /** Roughly what a block costs in the catalog besides its bytes. */
  entryBytes: 128,
  /** Slow evictions from the cache of fetched content, and from that of mounts, take at most this part of the time. */
  cacheCollectingPart: 1 / 50,
  recentCollectingPart: 1 / 5,
  /** The most locations that one read tries, because a common block can be in thousands of files. */
  locationsTriedMax: 64,
  /** Locations changed in one transaction. */
  locationsBatch: 2_000,
  /** Files remembered as missing, so that their blocks are not offered. */
  missingFilesMax: 16_384,
  /** Files checked for changes in one round of cleaning up locations. */
  filesTidiedMax: 1_024,
  /** A pack (a file of small blocks) is closed at this size, which bounds what deleting one block rewrites. */
  packBytes: MiB,
  /**
   * A store with added disks keeps DAG nodes up to this size in its catalog. Larger ones are rare, and mostly content.
   */
  nodeBytesMax: MiB / 4,
  /** Reads of an added disk that fail in a row before the disk counts as failed. */
  readErrorsMax: 8,
  /**
   * Address space reserved for mapping the catalog's file. A file that outgrows it is mapped a second time, and the
   * pages read until then count twice in the process's memory use.
   */
  catalogMappedBytes: 8 * 1024 * MiB,
  /**
   * The catalog is shrunk only if at least this much of it is unused. Ordinary commits leave a few megabytes unused.
   */
  shrinkBytesMin: 16 * MiB,
  /** Shrinking copies the catalog. It must leave this much free, for other programs and for errors in its estimate. */
  shrinkSpareBytes: 4 * MiB,
  /** Bytes that one writer may have in flight: twice what is written concurrently, so that the disk never idles. */
  writeBytesMax: 16 * MiB,
  /** Block files that one writer may have in flight: twice `fileWritesMax`. More would exhaust the pooled buffers. */
  writeFilesMax: 16,
  /** Blocks that one writer may have in flight. This bounds the cost of many tiny blocks. */
  writeBlocksMax: 8_192,
  /** The block size assumed for a clone whose catalog entries were lost: the chunk size of the default profile. */
  clonedBlockBytes: MiB,
  /** Block files written and synced concurrently: enough to keep an SSD busy. Each write uses a 1 MiB buffer. */
  fileWritesMax: 8,
  /** Blocks remembered as recently verified (passing.ts). This covers 4 GiB of a large file with 1 MB of memory. */
  hashedBlocksMax: 4_096,
  /** Blocks remembered as just written (fresh-blocks.ts). This covers 128 GiB with about 20 MB of memory. */
  freshBlocksMax: 131_072,
  /** A smaller block is always read through the page cache, where it costs little and may be already. */
  directReadBytesMin: 256 * KiB,
  /** Reads of a block that bypass the page cache (block-reads.ts): one for each other holder of three copies. */
  directReadsMax: 2,
  /** Blocks whose reads are counted on each disk. This covers 4 GiB with 1 MB of memory. */
  readCountsMax: 4_096,
  /** Hashes that run on other threads at a time. Four keep up with all that the main thread can hand over. */
  hashThreadsMax: 4,
  /** For a smaller block, handing it to another thread costs the main thread about as much as hashing it. */
  threadHashBytesMin: 256 * KiB,
  /** The main thread hashes large blocks itself up to this rate, which takes 1 to 4% of its time. */
  mainThreadHashing: { perSecond: 16 * MiB, burst: 8 * MiB },
  /** Pooled 1 MiB buffers that can be lent: enough for one writer's blocks in flight, its read-ahead and hashing. */
  lentBlocksMax: 26,
  /** When space is short, garbage triggers a collection only once it reaches the store's size divided by this. */
  collectPart: 100,
  /** The smallest batch of block files checked for existence. It detects an emptied directory in a few milliseconds. */
  filesCheckedMin: 256,
  /** The largest batch of block files checked for existence. It takes about a tenth of a second. */
  filesCheckedMax: 4_096,
  /** Bytes that a scrub reads in one step. */
  scrubStepBytes: 8 * MiB,
  /** The scrub's rate limit: a twentieth of a slow disk's speed, which still covers 20 TiB in a cycle. */
  scrubBytesPerSecond: 8 * MiB,
  /** For the scrub's rate limit, a block counts as at least this size: a slow disk seeks at most 500 times a second. */
  scrubBlockBytes: 16 * KiB,
} as const

export const storeTimes = {
  /** How long a write without a pin is kept: long enough for a program that pins its root at the end. */
  writeGraceMs: dayMs,
  /** How long the blocks of an unfinished fetch are kept: as long as the partial file of a `get`. */
  fetchGraceMs: 7 * dayMs,
  /** How long an item that has left Kubo's file tree is kept: as long as a pin in the trash. */
  removedGraceMs: 7 * dayMs,
  /**
   * Deferred changes are committed once no further change has been deferred for this long. The delay is short enough
   * that the disk is still spinning.
   */
  deferredMs: 10_000,
  /**
   * A read waits at most this long for an eviction, and then bypasses the cache. Evictions that last longer are spaced
   * out so that they take at most a fifth of the time.
   */
  evictionWaitMs: 750,
  /** How long the blocks of a file that could not be read are not offered. */
  missingFileMs: 60_000,
  /** Locations in a file that has been missing for this long are removed. Its disk may be attached only rarely. */
  missingFileExpiryMs: 30 * 24 * 3_600_000,
  /** How often a peer that is not idle reads the marker files of its added disks, to notice that one has gone. */
  diskCheckMs: 2_000,
  /** How long the disk monitor sleeps when no disk is added. Adding one wakes it. */
  noDisksMs: 24 * 3_600_000,
  /** A disk that takes longer to answer has failed. One that has to spin up takes up to half of this. */
  diskAnswerMs: 60_000,
  /** A status request or a write waits this long for the check of a disk, and then uses the previous result. */
  diskBriefMs: 1_000,
  /** When a disk has not answered for this long, its pending writes go to another disk if one has room. */
  diskSlowMs: 5_000,
  /** A disk that has failed with errors is tried again after this long. */
  diskRetryMs: 60_000,
  /** How often the removal of a disk checks whether the last writes to it have been committed. */
  diskWritersMs: 250,
  /** A block that an add has hashed and synced is not read back for this machine's first copy within this time. */
  freshForMs: 10 * 60_000,
  /** A verified block is not hashed again for this long by reads that only forward its bytes (passing.ts). */
  hashedForMs: 60_000,
  /**
   * Changes of a file that are further apart than this get different timestamps everywhere; FAT's resolution is 2 s.
   */
  fileTimeMs: 3_000,
  /** How often the room left in the store and on the disk is checked. */
  collectPollMs: 60_000,
  /**
   * The shortest pause before a collection that is triggered by garbage or a full cache. Each collection is costly,
   * because it reads the nodes of all pins.
   */
  collectEveryMs: 3 * 60_000,
  /** When space is short and named roots were replaced, the next collection runs at most this long after the last. */
  collectMostMs: 12 * 3_600_000,
  /**
   * How often the home directory and a batch of block files are checked for existence, which detects an emptied
   * directory.
   */
  filesCheckMs: 30_000,
  /** Each block file is checked for existence once in this period, unless `filesCheckedMax` limits the rate. */
  filesCycleMs: 24 * 3_600_000,
  /** The scrub verifies every block once in this period, as Btrfs and ZFS advise. */
  scrubCycleMs: 30 * 24 * 3_600_000,
  /**
   * How often a scrub checks whether blocks are due. One long timer would not do, because wall time may jump, and
   * timers stand still while a machine sleeps.
   */
  scrubPollMs: 3_600_000,
  /** How often a scrub saves its position: after a crash it repeats this much reading. */
  scrubSaveMs: 60_000,
} as const
