// The limits of the risk report, each with its reason. A check that exceeds its time is reported as unknown.
export const riskLimits = {
  /** The most paths or names in one finding: enough to recognize what is affected, and the report stays small. */
  itemsMax: 100,
  /**
   * The timeout for scanning local folders. A scan that takes longer is probably reading new files, not just their
   * metadata.
   */
  scanMs: 20_000,
  /** The timeout for walking one folder, which may have to fetch its file list. */
  folderMs: 120_000,
  /** The timeout for the report of another machine in the zone. */
  remoteMs: 150_000,
  /** How long `stop --check` waits for a copy that is on its way: several rounds of grouping and proving. */
  patienceMs: 30_000,
  /**
   * The pause between two checks during that wait. It is short because a group of blocks that keeps growing stays
   * proven only until its next append, which may follow within a second.
   */
  pollMs: 300,
} as const
