// The limits and durations that only this component uses, each with its reason. Shared ones are in src/core.

export const operationLimits = {
  /** Unused sign-in links to the web page. Beyond this number, a new link replaces the oldest. */
  pageLinksMax: 16,
  /** Changes that are read from each folder for the activity list. */
  activityChangesRead: 1_000,
  /** Entries in the log of machines joining, leaving, going offline and returning: about 100 bytes each. */
  machineEventsMax: 500,
  /** Stored samples of disk usage: hourly for 7 days and daily for 366, with some to spare. */
  spaceSamplesMax: 600,
  /** The pins of names that `doctor` reads concurrently. */
  nameTargetsAtOnce: 16,
  /** The names without a pin that `doctor` lists. It counts the others. */
  namesListedMax: 100,
  /** The local pins that the error for an ambiguous label lists. */
  labelMatchesMax: 8,
  /** How often a write that pins its content is repeated when other writes of the name come first. */
  namedWriteAttemptsMax: 32,
} as const

export const operationTimes = {
  /** Timeout of a routing query that a hub runs for a light client. */
  routingMs: 8_000,
  /** How often transfer rates are sampled while a client watches the peer's events. */
  trafficPollMs: 1_000,
  /** How often the status of folders is polled while a client watches the peer's events. */
  foldersPollMs: 2_000,
  /**
   * How often status and members are polled while a client watches. The interval is longer than the others because
   * these polls ask other machines.
   */
  peerPollMs: 5_000,
  /** Lifetime of an unused sign-in link to the web page. It must expire, because it may end up in a log. */
  pageLinkMs: 3_600_000,
  /** How often the machine log checks the members. One counts as away, or back, after two checks in a row agree. */
  overviewPollMs: 30_000,
  /** The activity list combines a machine's changes into one entry if the gaps between them are at most this long. */
  activityPauseMs: 600_000,
  /** Timeout for reading the pin that a name points to. It is short because the answer to a write waits for it. */
  nameTargetMs: 1_000,
  /** How long `doctor` goes on reading the pins of names. It counts the rest as not checked. */
  nameChecksMs: 30_000,
  /** How long a call with `replaces` waits for the new pin's copies, before it leaves the rest to the background. */
  replaceWaitMs: 5_000,
  /**
   * The backoff between later attempts. The first is early, because a feed's name usually moves right after the call.
   */
  replaceRetry: { firstMs: 500, mostMs: 600_000 },
} as const
