// The budgets for finding changes on a folder's disk, each with its reason. The intervals are in core/times.ts, and the
// limits of the folder format in core/limits.ts.

export const diskLimits = {
  /** Up to this many files, a folder is scanned every minute whatever that costs. */
  promptFilesMax: 10_000,
  /** The pause after a scan, in multiples of its duration. Threads add CPU time to it, and the sum must stay below 2 % of a core. */
  scanPauseFactor: 100,
  /** The same for rehashing: a terabyte at 200 MB/s is read once in 17 days. */
  rehashPauseFactor: 300,
  /** Vanished files that are remembered to recognize renames, and new paths that a scan holds back for that. */
  originsKept: 100_000,
  /** A database that changes all the time is read at about this average rate. */
  databaseBytesPerMs: 5_000,
} as const
