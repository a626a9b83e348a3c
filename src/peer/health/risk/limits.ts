// The limits of the risk report, each with its reason. A check that exceeds its time is reported as unknown.
export const riskLimits = {
  /** Paths or names in one finding: enough to recognize what is affected, and the report stays small. */
  itemsMax: 100,
  /** A scan of sizes and times that takes longer is busy reading new files. */
  scanMs: 20_000,
  /** For the walk over one folder, which may have to fetch its file list. */
  folderMs: 120_000,
  /** For the report of another machine of the zone. */
  remoteMs: 150_000,
} as const
