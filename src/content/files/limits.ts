// The limits and durations for adding, reading and writing files. Those shared with other components are in src/core.
import { openAtMost } from '../../base/open-files.ts'
import { MiB } from '../../base/quantities.ts'

export const fileIoLimits = {
  /** The largest accepted CAR header, which is enough for thousands of roots. */
  carHeaderBytesMax: 1 * MiB,
  /** Leaves of one file that are requested or written concurrently: enough to keep a fetch busy with 256 KiB blocks. */
  leavesInFlightMax: 32,
  /** Files of one block are fetched in batches (write/leaf-groups.ts). A batch has at most this many files. */
  leafGroupFiles: 128,
  /** A batch of single-block files is also full at this many bytes. */
  leafGroupBytes: 1 * MiB,
  /** Batches of single-block files that are requested concurrently: enough to keep a fetch busy. */
  leafGroupsInFlight: 8,
  /** Small files that the worker thread reads in one batch. Together they take at most 2 MiB. */
  filesReadTogether: 64,
  /** Small files that are written and synced in one batch: about a second of work. */
  filesPlacedTogether: 1_000,
  /** A batch of small files, which waits in memory to be written, is also full at this many bytes. */
  bytesPlacedTogether: 4 * MiB,
  /** Bytes of files in memory while they are added or written: eight of the largest blocks. */
  fileBytesInFlightMax: 16 * MiB,
  /** Chunks of one file that are read ahead of the one being hashed. A few suffice, as hashing is the slower step. */
  fileChunksAhead: 4,
  /** Leaves that a DAG walk remembers in order to skip duplicates. Further leaves may be yielded more than once. */
  walkLeavesMax: 1_000_000,
  /** Symbolic links that one `get` can write. They wait in memory, because they are created last. */
  exportSymlinksMax: 1_000_000,
  /** How many files `get --delete` names when it reports those that it left alone. */
  foreignFilesReportedMax: 100,
  /**
   * `get` records the files and directories that it writes. It saves this many rows in one transaction, since each
   * transaction costs a sync.
   */
  folderNotesTogether: 1_000,
  /** Memory for the central directories of all ZIP archives being streamed: enough for about two million files. */
  zipListsBytes: 256 * MiB,
  /**
   * How many of the user's files all operations together may have open for reading. The same limit applies separately
   * to writing. It is only a share of the process's limit, because the store needs descriptors too.
   */
  userFilesOpenMax: openAtMost(100_000, 1 / 8),
  /**
   * An add starts measuring a directory's total size, for the progress display, once it has made `pieces` progress
   * reports or has read `bytes`.
   */
  addedBeforeCounting: { pieces: 500, bytes: 64 << 20 },
} as const

export const fileIoTimes = {
  /**
   * The worker thread (system/file-thread.ts) and the shell (system/sync-disk.ts) exit after being idle for this long.
   * The thread takes a few megabytes.
   */
  fileThreadMs: 60_000,
  /** How often `get` records which blocks it has written to an unfinished file, so that it can resume. */
  piecesNotedMs: 1_000,
  /** How often abandoned partial downloads and outdated block locations are cleaned up. */
  piecesTidyMs: 3_600_000,
} as const
