// The sizes and delays that bound the work of a mount. They apply to its file system and to its staged changes, which
// are saved on this machine until a commit shares them.

import { MiB } from '../../base/quantities.ts'

export const mountLimits = {
  /** Changes are shared once writing has paused this long, so that the steps of an editor's save become one change. */
  quietMs: 250,
  /** Under continuous writing, changes are shared this often. */
  delayMaxMs: 2_000,
  /** The pause after a failed attempt to share doubles with each failure, up to this limit. */
  retryMaxMs: 30_000,
  /**
   * Once this many paths are unshared, operations that create, rename or delete must wait for a commit. Each such path
   * uses about 1 KB of memory.
   */
  changedPathsMax: 5_000,
  /** The most paths that a directory rename may move. A larger one fails with EXDEV, which makes `mv` copy instead. */
  movedPathsMax: 200_000,
  /** The largest message between a mount and its peer: enough to rename `movedPathsMax` entries with long paths. */
  messageBytesMax: 500 * MiB,
  /**
   * This many shortened names are cached with their long ones, at about 1 KB each. A miss costs a directory listing.
   */
  shortNamesCached: 10_000,
  /** The largest file. Holes count, because they are shared as zeros, which other machines write to disk. */
  fileBytesMax: MiB * MiB,
  /** How long the kernel caches names and attributes. It adds to the delay of other machines' changes. */
  kernelCacheSeconds: 1,
  /** FUSE worker threads: the most that fuse-napi allows. Each waiting request occupies one. */
  workers: 64,
  /** This many entries of directory listings are cached, at about 500 bytes each. */
  entriesCached: 8_000,
  /**
   * For this many paths, the mount remembers the size that it gave the kernel and the times that the folder does not
   * store. That is more paths than the kernel can look up in `kernelCacheSeconds`.
   */
  pathsRemembered: 30_000,
  /** Directory entries in one message from the peer. A lookup in a smaller directory returns its whole listing. */
  pageEntries: 1_024,
  /** Names in one `readdir` response: about as many as the kernel accepts. */
  namesPerRequest: 256,
  /** How long a request waits for a peer that does not answer. */
  answerMs: 10_000,
  /** How long a commit waits for an ignore file to be fetched. After a timeout, the commit is retried later. */
  rulesMs: 5_000,
  /** The disk's free space is checked again after this many bytes have been written. */
  uncheckedBytesMax: 8 * MiB,
  /** No file is created or emptied unless this much space is free, since its first write would fail. */
  firstWriteBytes: 128 * 1024,
  /** How long a write to a full disk waits without progress before it fails. */
  roomMs: 5_000,
  /** Replaces `roomMs` while other machines are fetching copies of content written here. */
  roomCopyingMs: 30_000,
  /**
   * A write to a full disk keeps waiting if the peer sends this much within `roomCopyingMs`. Background traffic stays
   * below this amount, so it shows that other machines are fetching copies.
   */
  movingBytes: MiB / 2,
  /**
   * An SQLite log that is copied into the mount is merged into the database beside it if that database was written
   * within this time.
   */
  databaseCopyMs: 600_000,
  /** This many local files, which stay on this machine, are written or synced at a time. */
  localWritesAtOnce: 16,
  /** A report to the peer names at most this many local files that are unshared although no rule ignores them. */
  pathsNamed: 100,
  /** The journal is rewritten once it has grown by this much. */
  journalGrowthBytes: 16 * MiB,
} as const
