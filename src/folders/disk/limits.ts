// Limits and intervals for scanning a folder's directory and writing files to it. The limits of the folder format are
// in src/folders/map/limits.ts, and the delay after a file event is `debounce` in scan/watch-queue.ts.

import { MiB } from '../../base/quantities.ts'

export const diskLimits = {
  /**
   * Up to this many files, a change without a watcher event is normally found within about a minute, even if that
   * exceeds the CPU budget of `scanPauseFactor`.
   */
  promptFilesMax: 10_000,
  /**
   * A folder above `promptFilesMax` is checked for writes without events in slices of this many files. Each thousand
   * files in a slice would cost an idle peer 0.1 % of a core.
   */
  sliceFiles: 500,
  /** Recently changed files that are checked with every slice. */
  likelyFilesMax: 100,
  /**
   * Between two scans, checks for writes without events stop once this many of them have read from the device. Several
   * are allowed, since other reads of this process can be mistaken for theirs.
   */
  coldRoundsMax: 3,
  /**
   * The count for `coldRoundsMax` is reset after this many checks without a device read: half an hour, in which a disk
   * can spin down.
   */
  warmRoundsLeast: 36,
  /**
   * The pause after a scan, in multiples of its duration. With the CPU time of worker threads, scans should stay below
   * 2 % of a core.
   */
  scanPauseFactor: 100,
  /**
   * For this long, a scan does not yield to the watcher's changes, because it recognizes more renames when it sees all
   * changes together.
   */
  scanAloneMs: 1_000,
  /** A scan that exceeds `scanAloneMs` yields to the watcher's changes this often. */
  scanSliceMs: 100,
  /** How often a scan checks whether all directories are watched yet. */
  watcherPollMs: 10,
  /**
   * A first scan that has reported more changes than this blocks the puller, which would otherwise compare the whole
   * folder repeatedly.
   */
  earlyEditsMax: 4_000,
  /** Recently written directories that are recorded by name, so that a start checks only those for lost writes. */
  recentDirectoriesMax: 100,
  /** Directories whose change times are recorded. One is enough to detect a rollback. */
  directoryTimesKept: 8,
  /** Two times on one disk must be further apart than this to count as different, since the clock may be corrected. */
  timesApartMs: 250,
  /** The largest selection that is recorded in an extended attribute, which must fit into one block of ext4. */
  noteBytesMax: 3_000,
  /** Files that are read into the store at the same time after lean mode was turned off. */
  repairsAtOnce: 16,
  /**
   * The pause after a slice of rehashing, in multiples of its duration. This allows one slice per `times.batchEveryMs`,
   * so a terabyte at 200 MB/s is read once in 17 days.
   */
  rehashPauseFactor: 250,
  /**
   * The pause after checking whether deselected files may be deleted, in multiples of the check's duration. It is short
   * because a user is waiting for their space.
   */
  deselectedPauseFactor: 10,
  /** Vanished files that are remembered to recognize renames. A rename of this many paths is still one change. */
  originsKept: 100_000,
  /**
   * A rename of more than `originsKept` paths is shared in parts of this size, since each path takes some kilobytes of
   * memory during its change.
   */
  renamePartPaths: 16_000,
  /** Vanished or new paths that a scan holds back while it searches for the other half of their rename. */
  renamedPathsMax: 1_000_000,
  /**
   * Files of a removed directory that are searched for among the incoming files, to detect a move. Several are used,
   * since some may have been edited too.
   */
  moveSamples: 8,
  /** A file that is read this soon after a change may still be memory-mapped by a program that potluck cannot see. */
  justChangedMs: 1_000,
  /** A disk that answers no call for this long is reported. One that has to spin up takes up to 30 s. */
  silentMs: 45_000,
  /** A folder whose disk takes longer to answer is opened later, so that the others need not wait. */
  openMs: 3_000,
  /**
   * A large file that changes again within this time counts as being written. The time covers the pauses of a download.
   */
  restlessMs: 3_000,
  /** A database that changes all the time is read at about this average rate. */
  databaseBytesPerMs: 5_000,
  /** A database that is locked this long after its last write is reported, and left to the next change or scan. */
  databaseLockWaitMs: 10_000,
  /** Databases whose old or new path is remembered, so that their stored journals can follow a rename. */
  databaseMovesKept: 10_000,
  /** Levels that are searched for something to share in a directory that has only directories and ignored files. */
  leftoverLevelsMax: 16,
  /** Down to this depth, every parent directory of a path is checked on each access. */
  levelsAlwaysChecked: 16,
  /**
   * Below `levelsAlwaysChecked`, a directory's check is cached for this long, if its path still leads to the same
   * directory.
   */
  deepCheckedMs: 1_000,
  /**
   * When a folder's path changes, files that this machine deleted within this time and that are at the new path count
   * as moved.
   */
  movedOutMs: 24 * 3_600_000,
  /** Passes over a folder that is being copied to another disk. If it changes in every pass, it counts as in use. */
  copyPassesMax: 4,
  /** How many of the entries that cannot be shared are listed with their reasons. */
  problemsShown: 1_000,
  /** A batch of edits with no more content than this counts as small, and the next batch may have twice as many. */
  editsBytes: 128 * MiB,
  /** Small files that are fetched and written as one batch. */
  smallTogether: 500,
  /** The size at which a batch of small files is full. It may be exceeded slightly. */
  smallTogetherBytes: 4 * MiB,
  /** Cached hashes of paths and directory names: enough for all files that are in progress at once. */
  hashesKept: 16_000,
  /** Incoming files in progress, including those that wait to be synced and moved into place as a batch. */
  filesUnderWay: 2_000,
  /** Incoming files that are fetched and written concurrently. */
  filesAtOnce: 64,
  /** A file above this size counts towards `largeFilesAtOnce`. */
  largeFileBytes: 16 * MiB,
  /** Large files that are fetched concurrently. Fewer than `filesAtOnce`, so that small changes always get a slot. */
  largeFilesAtOnce: 4,
  /** The shortest pause between scans of a directory that cannot be watched. */
  scanMs: 2_000,
  /** The longest that remote changes wait for the scan of a directory that has left its path, after the first scan. */
  departedMs: 10_000,
  /**
   * The shortest pause between scans of a watched directory. It is still scanned, because the watcher may lose events.
   */
  scanWatchedMs: 30_000,
  /** The least pause between scans of a quiet folder outside Linux. It bounds the delay of a change that has no event. */
  scanQuietMs: 600_000,
  /** The shortest pause between two slices of rehashing. */
  rehashMs: 600_000,
  /** A slice of rehashing ends with the first file that is finished after this time. */
  rehashSliceMs: 72_000,
  /** How long a vanished file is remembered as the possible origin of a new one. */
  originsMs: 60_000,
  /** The longest wait before checking again whether a file is still in use. Each check reads all of /proc. */
  inUseMs: 10_000,
  /**
   * The delay before watching is retried after the operating system has refused it. A failed probe of a disk's
   * capabilities is repeated after the same delay.
   */
  watchAgainMs: 600_000,
  /**
   * The margin around a tick of the disk's clock within which a write may leave a file's time unchanged (`isRacy`). A
   * disk whose tick is shorter needs no margin, since the scanner's debounce outlasts the tick.
   */
  racyMarginMs: 50,
  /** How long a directory that was prepared for incoming files is used without being inspected again. */
  parentReadyMs: 50,
  /** The pause before an ignore file is read again, in case a program is in the middle of saving it. */
  ignoreRereadMs: 50,
  /** While downloads are running, finished files wait this long, so that they are moved into place as a batch. */
  gatherMs: 20,
  /**
   * A file that grows again within this time counts as being written, until it has not grown for as long. People do not
   * save that fast.
   */
  restMs: 500,
  /** The longest that a growing file waits before it is read anyway. */
  growingMs: 60_000,
  /** Within this time, the operating system is assumed to have written a file's cached data to the disk. */
  writtenBackMs: 600_000,
  /**
   * How long a file that a remote change has replaced is kept aside at least, unless its space is needed, since a
   * program that has it open may still write to it.
   */
  lateWriteMs: 600_000,
  /**
   * After this long, a replaced file that was set aside may be deleted without proven copies, since the store has it as
   * a version. This does not apply to a lean folder.
   */
  replacedMs: 7 * 24 * 3_600_000,
  /**
   * The first delay before a failed write is retried. It doubles with each failure, up to `folderLimits.retryMostMs`.
   */
  retryFirstMs: 2_000,
} as const
