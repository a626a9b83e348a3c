// Limits of the folder map. Those marked "format" determine CIDs: changing one needs a new form.
const KiB = 1024

export const mapLimits = {
  /** Format: in form 2, a UnixFS directory whose names and CIDs exceed this is sharded. Smaller ones stay one block. */
  shardAboveBytes: 16 * KiB,
  /** Format: a fan-out of 64 in form 2. An edit rewrites 3 KB for each level, against 13 KB with the usual 256. */
  shardBits: 6,
  /** Format: size of the extension of a file item. A version in the bucket tree has its key, metadata and tags there. */
  extensionBytesMax: 20 * KiB,
  /** Format: the same in form 2. S3 allows 2 KiB of user metadata for an object. */
  form2ExtensionBytesMax: 4 * KiB,
  /** Format: the longest name of any file system (FUSE, ZFS). 255 UTF-16 units have at most 765 bytes. */
  nameBytesMax: KiB,
  /** Up to this many rows, a UnixFS directory is built from the rows, which is as cheap as patching it. */
  rebuiltRowsMax: 64,
  /** Changed rows that are held in memory for one directory, at about 2 KB each. */
  batchRows: 2_000,
  /** Written blocks are held in memory until they are flushed, which happens at this size. */
  unflushedBytesMax: 4 * KiB * KiB,
  /** Summaries of form 1 nodes that are cached, at about 300 bytes each: enough for 400,000 rows. */
  summariesCached: 30_000,
  /** Directories whose conflicts with long names are cached. */
  longConflictListsCached: 16,
  /** Rows that are read only to order changes with equal times by path. One scan can give thousands of files the same time. */
  tiedRowsMax: 200,
  /** Renames of one file that a query follows. Each takes a search. */
  renamesFollowedMax: 100,
  /** A version ends no earlier than it began, so after a write by a fast clock its end is later than the rename that ended it. */
  renameSkewMs: 60_000,
  /** Format: a snapshot's label, and the hexadecimal digits of its ID. */
  labelCharactersMax: 100,
  snapshotIdDigits: 20,
  /** Format: several times what one machine may add, so that the states of a partitioned cluster can still be joined. */
  snapshotEntriesMax: 2_000,
} as const
