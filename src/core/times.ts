// Durations that several components share, in milliseconds. A duration that a single component uses is in that
// component's limits.ts, or beside its only use. Sizes and counts are in limits.ts.

export const times = {
  /**
   * A component counts as idle after this long without an event. It is over a minute, so that polls that run once a
   * minute see the last event first.
   */
  idleAfterMs: 75_000,
  /**
   * An idle peer runs its checks and bookkeeping together this often, so that disks can sleep in between. It must not
   * exceed `proofEveryMs`, the interval between audits.
   */
  batchEveryMs: 6 * 3_600_000,
  /** How long an idle peer stays active for each batch of checks. Checks that have begun run to their end. */
  batchActiveMs: 15_000,
  /** A peer notices within this time that its machine has slept, during which timers stand still. */
  sleepCheckMs: 5_000,
  /** How often an idle peer checks its connections and mounts. Must be less than `sleptMs`. */
  idleCheckMs: 10_000,
  /** How often an idle peer checks for deadlines and compares its records with a member. */
  idlePollMs: 60_000,
  /** How often an idle peer queries the local network for peers. A new peer queries at once. */
  idleDiscoveryMs: 300_000,
  /** The timeout for opening a connection, over all addresses together. */
  dialMs: 15_000,
  /** A request to a peer counts as stalled after this long without progress. */
  stallMs: 15_000,
  /** The timeout for a short request to a connected peer, such as whether it has a block. */
  askMs: 5_000,
  /** How long a fetch searches without finding a provider before it fails. */
  lookUpMs: 30_000,
  /** A hub drops a client that takes this long to send its request, or reads nothing for this long. */
  routingIdleMs: 15_000,
  /** How long HTTP clients may cache an IPNS answer: the specification's default for a record without a TTL. */
  ipnsFreshMs: 60_000,
  /** How long readers may cache this peer's IPNS record, as the specification suggests. */
  ipnsTtlMs: 300_000,
  /** First wait before a lost peer is dialed again; doubled each time. */
  redialFirstMs: 1_000,
  /** Longest wait before a lost peer is dialed again, so that a returning machine is reconnected within a minute. */
  redialMostMs: 60_000,
  /** How long a request to a member may take, unless its caller sets another timeout. */
  callMs: 5_000,
  /** How long a connected peer has to prove that it is a member. After that its streams are dropped. */
  proofMs: 5_000,
  /** How often a waiting stream checks whether its peer has proven membership: a few round trips on a local network. */
  proofPollMs: 20,
  /** A timer that fires this late means that the machine was asleep. */
  sleptMs: 30_000,
  /** A measurement of the free disk space is reused for this long, as long as plenty is free. */
  spaceKnownMs: 1_000,
  /** How often a peer rechecks a detected duplicate of its identity, so that the warning clears soon after a fix. */
  duplicateRecheckMs: 60_000,
  /** How long a replaced secret is still accepted, for members that were offline during the rotation. */
  rotationOverlapMs: 7 * 24 * 3_600_000,
  /** How long a command waits for another member's list of members or links. */
  catchUpMs: 5_000,
  /** How long a joining machine waits for confirmation that it is a member. */
  welcomeMs: 5_000,
  /** How often a leaving peer checks whether all its data has been handed off. */
  drainPollMs: 200,
  /**
   * How long a machine that is often off may be offline by default before its copies are rebuilt elsewhere: a long
   * holiday.
   */
  sleepGraceMs: 14 * 24 * 3_600_000,
  /** The removal of a record is remembered for at least this long, and until every owner has confirmed the removal. */
  removalsKeptMs: 30 * 24 * 3_600_000,
  /**
   * A peer that was offline for longer may have records whose removal the others have forgotten. Two days less than
   * `removalsKeptMs`, to allow for wrong clocks.
   */
  absenceMs: 28 * 24 * 3_600_000,
  /** How often this peer records that it is present, so that it can measure an absence later. */
  presenceEveryMs: 3_600_000,
  /** How long a pin waits for space that other fetches or garbage collection may release. */
  roomWaitMs: 60_000,
  /** How often the free space is read while copies wait for a full disk. */
  fullDiskPollMs: 3_000,
  /** How often a holder that has reported a complete copy is asked again. Other slow rechecks of copies use it too. */
  pinsConfirmedMs: 3_600_000,
  /** Delay between the loss of a block and the check of all held content, so that one check covers related losses. */
  recheckAfterMs: 10_000,
  /** A copy without a successful audit for this long counts as missing, like one on a machine that is offline. */
  proofCountsMs: 12 * 3_600_000,
  /** How often a stored summary is compared with its rows. Only a fault makes them differ. */
  recountEveryMs: 7 * 24 * 3_600_000,
  /** The pause between the slices of a recount: a million rows take a quarter of an hour. */
  recountPauseMs: 200,
  /** How often a command that waits for copies polls their progress. */
  pinWaitMs: 500,
  /**
   * Delay of garbage collection after pins are removed. It batches removals, and a pin re-added in time costs nothing.
   */
  collectSoonMs: 15_000,
  /** Times of a folder's changes may contradict each other by this much before a clock counts as wrong. */
  folderClockSlackMs: 3_600_000,
  /** The default retention of a file's version, counted from when it was replaced. */
  folderKeepMs: 30 * 24 * 3_600_000,
  /**
   * A retention period shorter than this deletes nothing until this long after it was set. That gives the user time to
   * correct `90` (seconds) to `90d`.
   */
  folderRetentionGraceMs: 3_600_000,
  /** How often expired versions are deleted. */
  folderForgetEveryMs: 24 * 3_600_000,
  /**
   * A machine with a folder open stops counting as a copy after this long offline. It allows for a laptop's weekend.
   */
  folderAwayMs: 4 * 24 * 3_600_000,
  /**
   * In a folder of up to `promptFilesMax` files a scan finds a change within this time. The goal is one minute, and the
   * rest is a margin.
   */
  folderPromptMs: 50_000,
  /** How often a task that waits for a folder's work in progress checks whether it has finished. */
  folderDiskPollMs: 100,
  /** Delay before rechecking a file that is still being written, or a folder that is not ready. */
  folderBusyMs: 600,
  /** How long removed or expired content can be restored. People notice a mistake within a week. */
  trashMs: 7 * 24 * 3_600_000,
  /** How long a command waits for the local peer to answer, start or stop. It allows for a busy machine. */
  apiAnswerMs: 30_000,
  /** A clean stop must end within this. */
  stopMs: 5_000,
  /** The period of a legal hold, and the largest `lock.max`. */
  lockForeverMs: 36_600 * 24 * 3_600_000,
} as const
