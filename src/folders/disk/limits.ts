// Limits and intervals for scanning a folder's directory and writing files to it. The limits of the folder format are
// in src/folders/map/limits.ts, and the delay after a file event is `debounce` in scan/watch-queue.ts.
//
// A "scan" compares a directory with its index. The "watcher" reports file events between scans, and the "puller"
// writes remote changes. To "rehash" is to read unchanged files again, to find bit rot. A "lean" folder is kept only as
// files, without a second copy in the store.

import { MiB } from '../../base/quantities.ts'

export const diskLimits = {
  // Scans and the watcher

  /** The shortest pause between scans of a directory that cannot be watched. */
  scanMs: 2_000,
  /**
   * The shortest pause between scans of a watched directory. It is still scanned, because the watcher may lose events.
   */
  scanWatchedMs: 30_000,
  /**
   * The least pause between scans of a quiet folder outside Linux. It bounds the delay of a change without an event.
   */
  scanQuietMs: 600_000,
  /**
   * The pause after a scan, in multiples of its duration. It keeps scans below 2 % of a core, including the CPU time of
   * worker threads.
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
   * The delay before watching is retried after the operating system has refused it. A failed probe of a disk's
   * capabilities is repeated after the same delay.
   */
  watchAgainMs: 600_000,
  /**
   * The puller may write during the first scan until that scan has reported more local changes than this. It then
   * waits, because it would otherwise compare the whole folder repeatedly.
   */
  earlyEditsMax: 4_000,
  /** If the files in a batch of edits total at most this size, the next batch may have twice as many edits. */
  editsBytes: 128 * MiB,
  /** A directory that has only directories and ignored files is searched to this depth for something to share. */
  leftoverLevelsMax: 16,
  /** The pause before an ignore file is read again, in case a program is in the middle of saving it. */
  ignoreRereadMs: 50,
  /** How many of the entries that cannot be shared are listed with their reasons. */
  problemsShown: 1_000,

  // Rounds of checks between scans, for writes that cause no watcher event

  /**
   * In a folder with up to this many files, a change that has no watcher event is normally found within about a minute.
   * The scans for that may use more CPU time than `scanPauseFactor` would allow.
   */
  promptFilesMax: 10_000,
  /**
   * A folder above `promptFilesMax` is checked for writes that have no events in slices of this many files. The slices
   * are small, because each thousand files in a slice would cost an idle peer 0.1 % of a core.
   */
  sliceFiles: 500,
  /** This many recently changed files are checked with every slice, since they are the most likely to change again. */
  likelyFilesMax: 100,
  /**
   * A round of checks is "cold" if it had to read from the device. After this many, the rounds stop until the next
   * scan, so that the disk can sleep. One is not enough, since device reads are counted for the whole process.
   */
  coldRoundsMax: 3,
  /**
   * The count of cold rounds is reset after this many rounds in a row that did not read from the device. That many
   * rounds take half an hour, which is long enough for a disk to spin down.
   */
  warmRoundsLeast: 36,

  // Files that programs are still writing

  /**
   * A small file that grows twice within this time counts as being written, since people do not save that fast. It is
   * read once it has been unchanged for this long.
   */
  restMs: 500,
  /**
   * The counterpart of `restMs` for a large file: it counts as being written if it changes again within this time, even
   * without growing. The time covers the pauses of a download.
   */
  restlessMs: 3_000,
  /** The longest that a growing file waits before it is read anyway. */
  growingMs: 60_000,
  /** A file that is read this soon after a change may still be memory-mapped by a program that potluck cannot see. */
  justChangedMs: 1_000,
  /**
   * A disk's timestamps advance in ticks, such as 2 s on FAT, so a second write may leave a file's time unchanged. A
   * file is therefore read again if it was inspected less than one tick plus this margin after its last write
   * (`isRacy`). Ticks shorter than the margin need no second read, since the scanner waits that long before the first.
   */
  racyMarginMs: 50,
  /** The longest wait before checking again whether a file is still in use. Each check reads all of /proc. */
  inUseMs: 10_000,
  /** A database that changes all the time is read so rarely that its reads average about this rate. */
  databaseBytesPerMs: 5_000,
  /** A database that is locked this long after its last write is reported, and left to the next change or scan. */
  databaseLockWaitMs: 10_000,

  // Renames and moves

  /** This many vanished files are remembered to recognize renames. A rename of this many paths is still one change. */
  originsKept: 100_000,
  /** How long a vanished file is remembered as the possible origin of a new one. */
  originsMs: 60_000,
  /**
   * A rename of more than `originsKept` paths is shared in parts of this size, since each path takes some kilobytes of
   * memory during its change.
   */
  renamePartPaths: 16_000,
  /** The most vanished or new paths that a scan holds back while it searches for the other half of their rename. */
  renamedPathsMax: 1_000_000,
  /**
   * To detect a move, this many files of a removed directory are searched for among the incoming files. Several are
   * used, since some may have been edited too.
   */
  moveSamples: 8,
  /**
   * When a directory has left its path, remote changes inside it wait until a scan has found out where it went. After
   * the first scan, they wait at most this long.
   */
  departedMs: 10_000,
  /** Databases whose old or new path is remembered, so that their stored journals can follow a rename. */
  databaseMovesKept: 10_000,
  /**
   * When a folder's path changes, files that this machine deleted within this time and that are at the new path count
   * as moved.
   */
  movedOutMs: 24 * 3_600_000,
  /**
   * The most passes over a folder that is being copied to another disk. If each finds a change, it counts as in use.
   */
  copyPassesMax: 4,

  // Writing remote changes

  /** Incoming files in progress, including those that wait to be synced and moved into place as a batch. */
  filesUnderWay: 2_000,
  /** Incoming files that are fetched and written concurrently. */
  filesAtOnce: 64,
  /** A file above this size counts towards `largeFilesAtOnce`. */
  largeFileBytes: 16 * MiB,
  /** Large files that are fetched concurrently. Fewer than `filesAtOnce`, so that small changes always get a slot. */
  largeFilesAtOnce: 4,
  /** Small files that are fetched and written as one batch. */
  smallTogether: 500,
  /** The size at which a batch of small files is full. It may be exceeded slightly. */
  smallTogetherBytes: 4 * MiB,
  /** While downloads are running, finished files wait this long, so that they are moved into place as a batch. */
  gatherMs: 20,
  /** How long a directory that was prepared for incoming files is used without being inspected again. */
  parentReadyMs: 50,
  /** The size of the cache for hashes of paths and directory names. It is enough for all files in progress at once. */
  hashesKept: 16_000,
  /**
   * The first delay before a failed write is retried. It doubles with each failure, up to `folderLimits.retryMostMs`.
   */
  retryFirstMs: 2_000,
  /**
   * A file that a remote change has replaced is kept aside for at least this long, because a program that has it open
   * may still write to it. It can go earlier if its space is needed.
   */
  lateWriteMs: 600_000,
  /**
   * After this long, a replaced file that was set aside may be deleted without proven copies, since the store has it as
   * a version. This does not apply to a lean folder.
   */
  replacedMs: 7 * 24 * 3_600_000,

  // Rehashing

  /** A slice of rehashing ends with the first file that is finished after this time. */
  rehashSliceMs: 72_000,
  /** The shortest pause between two slices of rehashing. */
  rehashMs: 600_000,
  /**
   * The pause after a slice of rehashing, in multiples of its duration. A full slice of 72 s gives 5 hours, so there
   * is one slice in each 6-hour `times.batchEveryMs`. At 200 MB/s, a terabyte is then read once in 17 days.
   */
  rehashPauseFactor: 250,

  // Slow disks, and disks that have lost writes

  /** A disk that answers no call for this long is reported. One that has to spin up takes up to 30 s. */
  silentMs: 45_000,
  /** A folder whose disk takes longer to answer is opened later, so that the others need not wait. */
  openMs: 3_000,
  /** Within this time, the operating system is assumed to have written a file's cached data to the disk. */
  writtenBackMs: 600_000,
  /**
   * The index lists up to this many recently written directories, so that a start checks only those for lost writes.
   */
  recentDirectoriesMax: 100,
  /** The change times of this many directories are recorded. One is enough to detect that a disk was rolled back. */
  directoryTimesKept: 8,
  /** Two times on one disk must be further apart than this to count as different, since the clock may be corrected. */
  timesApartMs: 250,

  // Checking the parent directories of a path

  /** Down to this depth, every parent directory of a path is checked on each access. */
  levelsAlwaysChecked: 16,
  /**
   * Below `levelsAlwaysChecked`, a directory's check is cached for this long, if its path still leads to the same
   * directory.
   */
  deepCheckedMs: 1_000,

  // Changing what this machine keeps of a folder

  /**
   * The list of paths that this machine keeps is recorded in an extended attribute of the folder's directory, up to
   * this size. The attribute must fit into one block of ext4.
   */
  noteBytesMax: 3_000,
  /**
   * The pause after checking whether deselected files may be deleted, in multiples of the check's duration. It is short
   * because a user is waiting for their space.
   */
  deselectedPauseFactor: 10,
  /** Files that are read into the store at the same time after lean mode was turned off. */
  repairsAtOnce: 16,
} as const
