// Limits of reading through a mount, each with its reason. The mount and its peer share them; those of the cache on disk are in
// src/content/store/limits.ts.
const MiB = 1024 ** 2

export const readLimits = {
  /** What the mount asks for at a time: one leaf, which can only be fetched and verified whole. */
  chunkBytes: MiB,
  /** Chunks in the mount's memory. Each counts as at least `chunkBytesMin`. */
  memoryBytes: 40 * MiB,
  chunkBytesMin: MiB / 16,
  /** Chunks that are read ahead, shared by all open files. */
  aheadChunks: 16,
  /** Read-ahead covers at most this much time at the program's pace, since a seek waits behind it. */
  aheadMs: 1_000,
  /** With more reads waiting, stalled ones fail early. The other workers remain for other operations. */
  waitingMax: 32,
  /** The kernel repeats a failed read at once, which must not wait again. */
  failureMs: 1_000,
  /** The peer answers a read within this time, if only to say that it continues. */
  interimMs: 500,
  /** The same for a new read while fetching is stalled. */
  stalledInterimMs: 20,
  /** Silence is counted in ticks, so that a busy or suspended peer does not blame the holders. */
  tickMs: 250,
  /** Ticks without a byte after which a fetch is stalled, and after which it fails. */
  stalledTicks: 4,
  failedTicks: 16,
  /** The same if a machine that may have the block was connected when the fetch began: a disk takes up to 30 s to spin up. */
  patientTicks: 160,
  /** After the system has announced that it goes to sleep, fetches fail at once for this long. */
  suspendMs: 3_000,
  /**
   * Reading a stored block fails after this long, which lets a disk spin up. The interim answers would otherwise keep a program
   * waiting for ever if the disk hangs, or if the peer's own process fills its file threads with reads of the mount.
   */
  diskMs: 60_000,
  /** An unused session, and a read that is not asked for again, end after this long. */
  idleMs: 2_000,
  /** Links of decoded file nodes, at about 600 bytes each: 16 GiB of content. */
  linksCached: 16_384,
  /** What the cache gives up each time that a write finds the disk full. */
  roomBytes: 64 * MiB,
} as const

/** Codes with which the peer says that a read continues, and must be asked for again. */
export const interim = { moving: 'EAGAIN', stalled: 'EBUSY' } as const
