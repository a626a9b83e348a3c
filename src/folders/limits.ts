// Limits of opening folders and of using them without a directory, each with its reason.

export const folderLimits = {
  /** How long a read of a folder that has nothing yet waits for its first scan. */
  firstScanMs: 10_000,
  /** How long a restore waits for its files to be on this disk. */
  restoreWrittenMs: 5_000,
  /** Every path of a scan is compared with the selection, and status lists it. */
  subpathsMax: 1_000,
  /** How long a read or write waits for the state of an absent machine, if it has another state to go on with. */
  absentHeadMs: 3_000,
  /** How often the last state of a former member is looked for. It may have been lost with that machine. */
  formerHeadMs: 3_600_000,
  /** Writers that one machine adds to a folder. Each takes about 25 bytes in every state block. */
  ownWritersMax: 256,
  /** A jump of the clock that starts a new run. After a shorter one, the versions in the map reveal a repeated dot. */
  writerJumpMs: 86_400_000,
  /** States of this machine's earlier runs that wait to be merged. Each rollback leaves one. */
  earlierStatesMax: 16,
  /** Between the heads of successive commits. Each makes every other machine merge. */
  committedHeadMs: 1_000,
  /** Paths and content of an edit that is pushed. More would not arrive within `receiptMs` on a household's uplink. */
  pushEditsMax: 16,
  pushBytesMax: 256 * 1024,
  /** The author sends every copy of a push itself. */
  pushTargetsMax: 8,
  /** Edits that come faster than their receipts are cheaper in one append. */
  pushesWaitingMax: 4,
  /** Without all receipts by then, an edit is grouped and published at once. */
  receiptMs: 1_000,
  /** Pushed edits are grouped, and repeated heads published, after this time or size. A checkpoint costs about four saves. */
  checkpointMs: 120_000,
  checkpointBytes: 8 * 1024 * 1024,
  /** A head is also published when it has not changed for this long: a machine that sleeps with a withheld head seems to be behind. */
  headQuietMs: 10_000,
  /** How long a listing or a shutdown waits for a checkpoint, well within the time of a call; and how often it looks. */
  checkpointWaitMs: 2_000,
  checkpointPollMs: 50,
  /** After this part of that wait, a receiver groups the edits of a private folder in place of their author. */
  checkpointAuthorMs: 750,
  /** How long a write waits for its head to be published. The write is durable either way. */
  publishMs: 2_000,
  /** A view outlives its last read by this long, so that a series of commands fetches the file list once. */
  viewIdleMs: 600_000,
  /** How often a write that waits for copies checks them. */
  copiesPollMs: 250,
  /** It gives up when no copies have been in progress for this long. */
  copiesStalledMs: 15_000,
  /** How long a locked state may take to reach a holder, and how long a command waits for its lock to be announced. */
  lockedStateLagMs: 60_000,
  lockAnnouncedMs: 15_000,
  /** Locked states in a listing. */
  lockedStatesListed: 10_000,
  /** How long after an admin's purge a compaction still releases custody. Later, the state may include a member's damage. */
  releaseIntentMs: 3_600_000,
  /** How much later than its write a change may reach the holders, with the difference between their clocks. */
  snapshotLagMs: 60_000,
  /** Snapshots from one kind of source that are read for a restore. Most are included in the newest. */
  snapshotsRead: 64,
  /** How long opening a folder waits for the comparison with existing files, so that it can report the result. */
  comparisonMs: 10_000,
  /** How long that comparison waits for the first file list of a folder that has just been shared. */
  firstHeadMs: 60_000,
} as const
