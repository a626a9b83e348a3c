// The limits and durations that only this component uses, each with its reason. Shared ones are in src/core.

export const nodeLimits = {
  /** How many requests from members to test a link's URLs this machine handles concurrently. */
  linkTriesAtATime: 4,
  /** An overloaded peer waits for an answer longer by this many times its lag, since a repetition would add work. */
  lagsPerCall: 4,
} as const

export const nodeTimes = {
  /** The pause between slices of the search for unannounced roots, while nothing suggests that there are any. */
  announceKeptPauseMs: 10_000,
  /** Delay before an idle store opens its long-lived catalog read. Workers woken at the same time are done by then. */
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
