// Limits and delays of the file system of a mount and of its staged changes.
const MiB = 1024 ** 2

export const mountLimits = {
  /** Changes are shared once writing has paused this long, so that the steps of an editor's save become one change. */
  quietMs: 250,
  /** Under continuous writing, changes are shared this often. */
  delayMaxMs: 2_000,
  /** The pause after a failed attempt to share doubles up to this. */
  retryMaxMs: 30_000,
  /** With this many unshared paths, at about 1 KB of memory each, creating, renaming and deleting wait for a commit. */
  changedPathsMax: 5_000,
  /** The most paths that a directory rename may move. A larger one fails with EXDEV, which makes `mv` copy instead. */
  movedPathsMax: 200_000,
  /** The largest message between a mount and its peer: enough to rename `movedPathsMax` entries with long paths. */
  messageBytesMax: 500 * MiB,
  /** Cached mappings from shortened to long names, at about 1 KB each. A miss costs a directory listing. */
  shortNamesCached: 10_000,
  /** The largest file. Holes count, because they are shared as zeros, which other machines write to disk. */
  fileBytesMax: MiB * MiB,
  /** How long the kernel caches names and attributes. It adds to the delay of other machines' changes. */
  kernelCacheSeconds: 1,
  /** FUSE worker threads: the most that fuse-napi allows. Each waiting request occupies one. */
  workers: 64,
  /** Entries of listings that are cached, at about 500 bytes each. */
  entriesCached: 8_000,
  /** Paths whose reported size and local times are kept: more than the kernel can look up in `kernelCacheSeconds`. */
  pathsRemembered: 30_000,
  /** Directory entries in one message from the peer. A lookup in a smaller directory returns its whole listing. */
  pageEntries: 1_024,
  /** Names in one `readdir` response: about as many as the kernel accepts. */
  namesPerRequest: 256,
  /** How long a request waits for a peer that does not answer. */
  answerMs: 10_000,
  /** How long a commit waits for an ignore file to be fetched. After a timeout, the commit is retried later. */
  rulesMs: 5_000,
  /** Free space is checked again after this many bytes. */
  uncheckedBytesMax: 8 * MiB,
  /** Without this much room no file is created or emptied, since its first write would fail. */
  firstWriteBytes: 128 * 1024,
  /**
   * How long a write to a full disk waits without progress. `roomCopyingMs` applies while other machines fetch copies.
   */
  roomMs: 5_000,
  roomCopyingMs: 30_000,
  /** Sending this much within `roomCopyingMs` counts as progress in copying. The peer's other traffic is less. */
  movingBytes: MiB / 2,
  /**
   * An SQLite log that is copied into the mount belongs to its database if the database was written at most this long
   * before.
   */
  databaseCopyMs: 600_000,
  /** Local files that are written and synced at a time. */
  localWritesAtOnce: 16,
  /** The most paths of stranded local files (see `Rules.stranded`) in one report to the peer. */
  pathsNamed: 100,
  /** The journal is rewritten once it has grown by this much. */
  journalGrowthBytes: 16 * MiB,
} as const
