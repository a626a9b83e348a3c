// Limits of browsing a folder, of changing many paths at once, and of resumable uploads, each with its reason.

export const fileLimits = {
  /** One change holds all its edits in memory, and other writes to the folder wait for it. */
  batchMax: 5_000,
  /** Levels of a path given to `put` or `move`: what fits into a path on Linux, so that they reach every file of a shared disk. */
  diskDepthMax: 2_048,
  /** About 85 kB of JSON. */
  browsedByDefault: 500,
  /** Entries of directory listings kept in memory, about 300 bytes each. */
  entriesCached: 100_000,
  /** An upload is made durable after this many bytes. A crash, or a connection that goes silent, loses less than that. */
  partBytes: 8 * 1024 ** 2,
  /** Every request of an upload reads the list of its parts. */
  uploadBytesMax: 256 * 1024 ** 3,
  /** If nobody has confirmed a file's content by then, its upload is not skipped. Less than the page waits for an answer. */
  availabilityMs: 10_000,
  /** For so long, finishing an upload relies on the check that found its content. */
  availableForMs: 60_000,
  /** A request that delivers nothing for this long is ended, and what it has delivered is kept. */
  uploadSilenceMs: 60_000,
} as const
