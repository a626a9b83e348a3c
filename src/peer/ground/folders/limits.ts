// Limits of browsing a folder, of changing many paths at once, and of resumable uploads, each with its reason.

export const fileLimits = {
  /** Paths in one batch. A change holds all its edits in memory, and other writes to the folder wait for it. */
  batchMax: 5_000,
  /** The most levels in a path given to `put` or `move`. No Linux path has more, so no file on a disk is too deep. */
  diskDepthMax: 2_048,
  /** Default number of entries in a page of `browse`, which makes about 85 kB of JSON. */
  browsedByDefault: 500,
  /** The most entries of directory listings that are cached in memory, about 300 bytes each. */
  entriesCached: 100_000,
  /**
   * An upload is made durable each time this many bytes have arrived. A crash, or a connection that goes silent, loses
   * less than that.
   */
  partBytes: 8 * 1024 ** 2,
  /** The largest upload. It is limited because every request of an upload reads the whole list of its parts. */
  uploadBytesMax: 256 * 1024 ** 3,
  /** Timeout of the check that lets an upload be skipped. It is shorter than the web page's request timeout. */
  availabilityMs: 10_000,
  /** How long a successful availability check stays valid for finishing an upload. */
  availableForMs: 60_000,
  /** An upload request that sends nothing for this long is aborted. The data received so far is kept. */
  uploadSilenceMs: 60_000,
  /** Default number of changes that `folder versions` lists. */
  folderVersionsShown: 1_000,
  /** Paths in each list of the report of a restore. */
  folderRestoredListed: 10_000,
  /** The most subdirectories that are listed when the user picks a directory to share. */
  placesListed: 1_000,
} as const
