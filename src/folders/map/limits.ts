// Limits of a folder's map: its tree of names, with one row for each name. Those marked "format" determine CIDs, so
// changing one needs a new form (format revision).

import { KiB, MiB } from '../../base/quantities.ts'

export const mapLimits = {
  /** Format: from form 2 on, a UnixFS directory is sharded if its names and CIDs exceed this. */
  shardAboveBytes: 16 * KiB,
  /** Format: shards have a fan-out of 64 from form 2 on. An edit rewrites 3 KB on each level, or 13 KB with 256. */
  shardBits: 6,
  /**
   * Format: the largest `extension` (extra metadata) of a file item. An S3 object version stores its key, metadata and
   * tags there.
   */
  extensionBytesMax: 20 * KiB,
  /** Format: the largest `extension` of a file item in form 2. S3 allows 2 KiB of user metadata for an object. */
  form2ExtensionBytesMax: 4 * KiB,
  /** Format: the longest name that any file system allows (FUSE, ZFS). 255 UTF-16 units take at most 765 bytes. */
  nameBytesMax: KiB,
  /** Up to this many rows, a UnixFS directory is built from the rows, which is as cheap as patching it. */
  rebuiltRowsMax: 64,
  /** The most changed rows that are held in memory for one directory. Each takes about 2 KB. */
  batchRows: 2_000,
  /** Written blocks are held in memory until they are flushed, which happens at this size. */
  unflushedBytesMax: 4 * KiB * KiB,
  /** Memory for decoded nodes that are cached although they were read only once. It fits at least four full nodes. */
  recentNodesBytes: 320 * KiB,
  /** Form 1 stores no summaries of nodes, so this many are cached. At 300 bytes each, they cover 400,000 rows. */
  summariesCached: 30_000,
  /** For this many directories, the list of rows whose conflict copies may have truncated names is cached. */
  longConflictListsCached: 16,
  /**
   * Changes with equal times are listed by path. At most this many rows are read just for that order, because one scan
   * can give thousands of files the same time.
   */
  tiedRowsMax: 200,
  /** The most renames of one file that a query follows. Each rename needs a search of the map. */
  renamesFollowedMax: 100,
  /**
   * The clock skew that the search for a rename allows. A version's end time is never set before its start time. So if
   * its start was dated by a clock that was ahead, its end time is later than the time of the rename that ended it.
   */
  renameSkewMs: 60_000,
  /** Format: the maximum length of a snapshot's label, and the number of hexadecimal digits in its ID. */
  labelCharactersMax: 100,
  snapshotIdDigits: 20,
  /**
   * Format: the most snapshot entries in a state. This is several times what one machine may add, so that the states of
   * a partitioned cluster can still be merged.
   */
  snapshotEntriesMax: 2_000,

  /** This many of a file's latest versions are exempt from thinning (thinning.ts) during the retention period. */
  versionsLast: 100,
  /**
   * The most versions that are kept in addition to `versionsLast`, such as one for each hour of 30 days. This keeps the
   * row of a file that changes constantly below 100 KB.
   */
  versionsMax: 720,
  /** The most bytes of rows in one node. A change rewrites this much, and each node adds 50 bytes to its parent. */
  nodeBytes: 8 * KiB,
  /** The fan-out of a directory's tree of nodes. */
  nodeParts: 16,
  /** Memory for the cache of a map's decoded nodes. */
  nodesKeptBytes: 16 * MiB,
} as const
