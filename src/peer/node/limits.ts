// The limits and durations that only this component uses, each with its reason. Shared ones are in src/core.

export const nodeLimits = {
  /** How many requests from members to test a link's URLs this machine handles concurrently. */
  linkTriesAtATime: 4,
  /**
   * An overloaded peer extends the timeout of a call by this multiple of its own processing delay. Otherwise the call
   * would time out and be repeated, which adds to the load.
   */
  lagsPerCall: 4,
} as const

export const nodeTimes = {
  /**
   * The pause between batches when all pins are checked for a missing announcement, unless one is known to be missing.
   */
  announceKeptPauseMs: 10_000,
  /**
   * When the store becomes idle, it opens a long-lived read of its database after this delay. Workers that woke at the
   * same time have finished by then.
   */
  idleReaderMs: 200,
  /** Timeout for testing a link's URL. A reachable one answers sooner; a firewall that drops packets never does. */
  linkTryMs: 3_000,
  /** How often an overloaded peer checks whether a member that it wants to call has been connected. */
  connectedPollMs: 2_000,
  /** Interval between attempts to go online again after joining or leaving a cluster. */
  onlineRetryMs: 1_000,
  /** Timeout for asking a member how many bytes it holds. It is short because `potluck members` waits for it. */
  usedBytesMs: 1_000,
  /** First delay before the machine names are read again while one is missing. It doubles with each attempt. */
  machineNamesFirstMs: 2_000,
  /** Longest delay between reads of the machine names, and the interval when none is missing. */
  machineNamesMostMs: 3_600_000,
  /** How long a command waits for a live member to publish its name. */
  machineNameWaitMs: 20_000,
} as const
