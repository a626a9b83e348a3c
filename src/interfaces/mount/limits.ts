// Limits and delays of the file system of a mount and of its staged changes, each with its reason.
const MiB = 1024 ** 2

export const mountLimits = {
  /** Changes are shared after this much quiet, so that the steps of an editor's save become one change. */
  quietMs: 250,
  /** Under continuous writing, they are shared this often. */
  delayMaxMs: 2_000,
  /** The pause after a failed attempt to share doubles up to this. */
  retryMaxMs: 30_000,
  /** With more changed paths, a new one waits until they are shared. Each takes about 1 KB of memory. */
  changedPathsMax: 5_000,
  /** Entries of a directory that is renamed in one change. Beyond it, EXDEV makes `mv` copy instead. */
  movedPathsMax: 200_000,
  /** Enough for that rename with long paths. */
  messageBytesMax: 500 * MiB,
  /** Long names that are found by their short ones without a listing, at about 1 KB each. */
  shortNamesCached: 10_000,
  /** Holes are shared as zeros, which other machines write out. */
  fileBytesMax: MiB * MiB,
  /** How long the kernel caches names and attributes. It adds to the delay of other machines' changes. */
  kernelCacheSeconds: 1,
  /** The most that fuse-napi allows. Each request that waits occupies one. */
  workers: 64,
  /** Entries of listings that are cached, at about 500 bytes each. */
  entriesCached: 8_000,
  /** Paths whose reported sizes and local times are remembered: more than the kernel can look up while it caches one. */
  pathsRemembered: 30_000,
  /** Entries in one message. A lookup in a directory with fewer returns all. */
  pageEntries: 1_024,
  /** About as many names as the kernel takes in one request. */
  namesPerRequest: 256,
  /** How long a request waits for a peer that does not answer. */
  answerMs: 10_000,
  /** How long a batch waits for an ignore file that has to be fetched. It is tried again later. */
  rulesMs: 5_000,
  /** Free space is checked again after this many bytes. */
  uncheckedBytesMax: 8 * MiB,
  /** Without this much room no file is created or emptied, since its first write would fail. */
  firstWriteBytes: 128 * 1024,
  /** How long a write to a full disk waits for space if nothing moves, and the same while other machines are taking copies. */
  roomMs: 5_000,
  roomCopyingMs: 30_000,
  /** Copies are moving if the peer has sent this much more. Its other messages amount to less in that time. */
  movingBytes: MiB / 2,
  /** A log that is copied in belongs to a database that was written within this time. */
  databaseCopyMs: 600_000,
  /** Local files that are written and synced at a time. */
  localWritesAtOnce: 16,
  /** Local files that a report names. */
  pathsNamed: 100,
  /** The journal is rewritten once it has grown by this much. */
  journalGrowthBytes: 16 * MiB,
} as const
