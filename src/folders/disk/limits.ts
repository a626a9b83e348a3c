// The budgets for finding changes on a folder's disk, each with its reason. The intervals are in core/times.ts, and the
// limits of the folder format in core/limits.ts.

export const diskLimits = {
  /** Up to this many files, a folder is scanned every minute whatever that costs. */
  promptFilesMax: 10_000,
  /** Checks for unseen writes that may read from a device between two scans. Others' reads can be mistaken for theirs. */
  coldRoundsMax: 3,
  /** They are forgotten after this many checks without a read: half an hour, in which a disk can spin down. */
  warmRoundsLeast: 36,
  /** The pause after a scan, in multiples of its duration. Threads add CPU time to it, and the sum must stay below 2 % of a core. */
  scanPauseFactor: 100,
  /** A scan that ends within this time runs alone: it recognizes more renames when it sees all changes together. */
  scanAloneMs: 1_000,
  /** After that it makes way for watched changes this often. */
  scanSliceMs: 100,
  /** How often a scan checks whether all directories are watched yet. */
  watcherPollMs: 10,
  /** A first scan that has reported more changes keeps the writer waiting, which would compare the whole folder again and again. */
  earlyEditsMax: 4_000,
  /** Recently written directories that are recorded by name, so that a start checks only those for lost writes. */
  recentDirectoriesMax: 100,
  /** Directories whose change times are recorded. One is enough to show that a disk has gone back. */
  directoryTimesKept: 8,
  /** Times on one disk count as different beyond this, which allows for small corrections of the clock. */
  timesApartMs: 250,
  /** An extended attribute must fit into one block of ext4. */
  noteBytesMax: 3_000,
  /** Files that are read into the store at the same time after lean mode was turned off. */
  repairsAtOnce: 16,
  /** The pause factor for rehashing. One slice fits between two batches, so a terabyte at 200 MB/s is read once in 17 days. */
  rehashPauseFactor: 250,
  /** The same for checking whether deselected files may be deleted: a user is waiting for their space. */
  deselectedPauseFactor: 10,
  /** Vanished files that are remembered to recognize renames, and new paths that a scan holds back for that. */
  originsKept: 100_000,
  /** Files of a directory that is to go, which are looked for among those that are to come. Any of them may have changed too. */
  moveSamples: 8,
  /** A file that is read this soon after a change may still be mapped by a program that potluck cannot see. */
  justChangedMs: 1_000,
  /** A disk that answers no call for this long is reported. One that has to spin up takes up to 30 s. */
  silentMs: 45_000,
  /** A folder whose disk takes longer to answer is opened later, so that the others need not wait. */
  openMs: 3_000,
  /** A large file whose changes are closer than this is still being written. It covers the pauses of a download. */
  restlessMs: 3_000,
  /** A database that changes all the time is read at about this average rate. */
  databaseBytesPerMs: 5_000,
  /** A database that is locked this long after its last write is reported, and left to the next change or scan. */
  databaseLockWaitMs: 10_000,
  /** Databases whose old or new path is remembered, so that their stored journals can follow a rename. */
  databaseMovesKept: 10_000,
  /** Levels that are searched for something to share in a directory that has only directories and ignored files. */
  leftoverLevelsMax: 16,
  /** Down to this level, every directory above a path is checked each time. */
  levelsAlwaysChecked: 16,
  /** Below it, a check is used again for this long, if the path still leads to the same directory. */
  deepCheckedMs: 1_000,
  /** Files that this machine deleted so recently, and that are at the folder's new path, were moved there. */
  movedOutMs: 24 * 3_600_000,
  /** Passes over a folder that is being copied to another disk. One that changes during each of them is in use. */
  copyPassesMax: 4,
} as const
