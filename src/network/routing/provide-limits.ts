// The budget for announcing inner nodes, which are the directories and files below a root, and the timeouts of an
// announcement that a user waits for. limits.ts has those for roots.

export const provideLimits = {
  /**
   * Inner nodes that are announced. This is half of the records that a potluck server takes from one peer, so that
   * roots keep their room. The directory that reaches the limit is still announced whole.
   */
  innerNodesMax: 100_000,
  /** Provider records for inner nodes: some 75 kB/s. Each node needs one record for each of up to 20 servers. */
  innerRecordRate: { perSecond: 500, burst: 100_000 },
  /** What the lookups and dials for one region count in that budget. */
  innerRegionRecords: 500,
} as const

export const provideTimes = {
  /** How long DHT servers keep a provider record. */
  recordLifetimeMs: 48 * 3_600_000,
  /** Inner nodes that are found within this time are sent together. */
  innerBatchMs: 1_000,
  /** Their pause while a root is due. New roots are due at whole seconds, which a pause of 1 s would hit every time. */
  innerPauseMs: 300,
  /** The timeout of `provide`. It allows for a second attempt after a slow lookup. */
  provideMs: 60_000,
  /** The timeout of `provide` on a peer that knows no server. One that has just started finds some within this time. */
  provideAloneMs: 20_000,
  /** How long `provide` waits for one server, so that a stalled one does not hide the success of the others. */
  provideServerMs: 10_000,
} as const
