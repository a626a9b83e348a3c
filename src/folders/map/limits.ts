// Limits of the folder map. Those marked "format" determine CIDs: changing one needs a new form (format revision).

import { KiB, MiB } from '../../base/quantities.ts'

export const mapLimits = {
  /** Format: in form 2, a UnixFS directory whose names and CIDs exceed this is sharded. Smaller ones stay one block. */
  shardAboveBytes: 16 * KiB,
  /** Format: a fan-out of 64 in form 2. An edit rewrites 3 KB for each level, against 13 KB with the usual 256. */
  shardBits: 6,
  /**
   * Format: the largest `extension` (extra metadata) of a file item. A version in the bucket tree has its key, metadata
   * and tags there.
   */
  extensionBytesMax: 20 * KiB,
  /** Format: the largest `extension` of a file item in form 2. S3 allows 2 KiB of user metadata for an object. */
  form2ExtensionBytesMax: 4 * KiB,
  /** Format: the longest name of any file system (FUSE, ZFS). 255 UTF-16 units have at most 765 bytes. */
  nameBytesMax: KiB,
  /** Up to this many rows, a UnixFS directory is built from the rows, which is as cheap as patching it. */
  rebuiltRowsMax: 64,
  /** Changed rows that are held in memory for one directory, at about 2 KB each. */
  batchRows: 2_000,
  /** Written blocks are held in memory until they are flushed, which happens at this size. */
  unflushedBytesMax: 4 * KiB * KiB,
  /** Memory for decoded nodes that are cached although they were read only once. It fits at least four full nodes. */
  recentNodesBytes: 320 * KiB,
  /** Summaries of form 1 nodes that are cached, at about 300 bytes each: enough for 400,000 rows. */
  summariesCached: 30_000,
  /** Directories whose conflicts with long names are cached. */
  longConflictListsCached: 16,
  /**
   * The most rows that are read just to break ties, by path, between changes with equal times. One scan can give
   * thousands of files the same time.
   */
  tiedRowsMax: 200,
  /** Renames of one file that a query follows. Each rename needs a search of the map. */
  renamesFollowedMax: 100,
  /**
   * The clock skew that the search for a rename allows. A version's end time is never before its start time. So if a
   * clock that was ahead dated its start, its end is dated later than the rename that ended it.
   */
  renameSkewMs: 60_000,
  /** Format: the maximum length of a snapshot's label, and the number of hexadecimal digits in its ID. */
  labelCharactersMax: 100,
  snapshotIdDigits: 20,
  /**
   * Format: snapshot entries in a state. Several times what one machine may add, so that the states of a partitioned
   * cluster can still be joined.
   */
  snapshotEntriesMax: 2_000,

  /** How many of a file's latest versions are exempt from thinning during the retention period. */
  versionsLast: 100,
  /**
   * Versions kept in addition to `versionsLast`, such as one for each hour of 30 days. The row of a file that changes
   * constantly stays below 100 KB.
   */
  versionsMax: 720,
  /** Bytes of rows in one node of the map. A change rewrites this much, and each node adds 50 bytes to its parent. */
  nodeBytes: 8 * KiB,
  /** The fan-out of a directory's tree of nodes. */
  nodeParts: 16,
  /** Memory for the cache of a map's decoded nodes. */
  nodesKeptBytes: 16 * MiB,
} as const
