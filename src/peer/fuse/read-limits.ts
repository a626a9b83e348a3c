// Limits of reading through a mount. The mount and its peer share them; those of the cache on disk are in
// src/content/store/limits.ts.

import { MiB } from '../../base/quantities.ts'

export const readLimits = {
  /** What the mount asks for at a time: one leaf block of a file, which can only be fetched and verified whole. */
  chunkBytes: MiB,
  /** The size of the mount's in-memory chunk cache. Each chunk counts as at least `chunkBytesMin`. */
  memoryBytes: 40 * MiB,
  chunkBytesMin: MiB / 16,
  /** Chunks that are read ahead, shared by all open files. */
  aheadChunks: 16,
  /**
   * Read ahead no more than the program would read in this time at its current speed, because a read after a seek has
   * to wait for the chunks that were already requested.
   */
  aheadMs: 1_000,
  /** If more reads than this are waiting, stalled ones fail at once, so that FUSE has threads for other operations. */
  waitingMax: 32,
  /** How long a failed read is cached. The kernel retries at once, and the retry must not wait again. */
  failureMs: 1_000,
  /** The peer responds to a read within this time, with the data or with one of the `interim` codes. */
  interimMs: 500,
  /** Replaces `interimMs` for a new read while fetching is stalled. */
  stalledInterimMs: 20,
  /** Time without data is counted in ticks of this length, so that a busy or suspended peer does not time out. */
  tickMs: 250,
  /** A fetch counts as stalled after this many ticks without data. */
  stalledTicks: 4,
  /** A fetch fails after this many ticks without data. */
  failedTicks: 16,
  /**
   * Replaces `failedTicks` if a machine that may have the data was connected when the fetch began, because its disk may
   * take up to 30 s to spin up.
   */
  patientTicks: 160,
  /** After the system has announced that it goes to sleep, fetches fail at once for this long. */
  suspendMs: 3_000,
  /**
   * Reading a stored block fails after this long, which is enough for a disk to spin up. Without the limit, the
   * `interim` answers would keep a program waiting for ever if the disk hangs. They would also do so if the peer's own
   * process reads from the mount, and thereby occupies all of its threads for file access.
   */
  diskMs: 60_000,
  /** A fetch session ends after being idle this long. So does an unfinished read that the mount no longer repeats. */
  idleMs: 2_000,
  /** The size of the cache of decoded file nodes, in links of about 600 bytes each: enough for 16 GiB of content. */
  linksCached: 16_384,
  /** This many bytes are evicted from the cache each time that a write finds the disk full. */
  roomBytes: 64 * MiB,
} as const

/** Codes with which the peer says that a read continues, and must be asked for again. */
export const interim = { moving: 'EAGAIN', stalled: 'EBUSY' } as const
