// The limits and times of commits, each with its reason.
// The lengths of the register's lists are part of the stored format: a release refuses a longer one.
const MiB = 1024 * 1024

export const commitLimits = {
  /** Changes in one commit. */
  changesMax: 256,
  /** Larger content is staged before it joins a commit, so that it holds up no other. */
  inlineBytesMax: MiB,
  /** Blocks that travel in the request, which saves the round trips of a fetch. They must fit into a call. */
  pushedBytesMax: 1.5 * MiB,
  pushedBlocksMax: 2_048,
  /** Nodes of a draft that are staged from memory, before they are in the store. */
  nodesInMemoryMax: 256,
  /** Manifests that wait for the folder's groups. Beyond that, writers wait. */
  stagedMax: 256,
  /** Commits after which the groups are appended to at once. The rest of `stagedMax` lasts until they are proven. */
  ungroupedMax: 96,
  /** Manifests of one commit, each for up to 16 GiB. */
  manifestsMax: 512,
  /** Writers in a register. With the other limits it stays within the size of a record. */
  writersMax: 32,
  /** Commits of each writer whose keys are listed, and the size of a key's hash. A collision only causes a retry. */
  recentMax: 4,
  keyBytes: 4,
  /** A lock of restic has about 150 bytes. */
  lockBytesMax: 1_024,
  /** Free space that is not used up within `roomMs`. */
  plentyBytes: 1024 * MiB,
  /** The slowest link on which staging is not given up, and the rate below which one more member is asked. */
  bytesPerMsMin: 100,
  bytesPerMsExpected: 10_000,
} as const

export const commitTimes = {
  /** For a read or a commit, apart from the transfer of content. */
  deadlineMs: 20_000,
  /** A member that has not answered by then is not waited for alone. */
  hedgeMs: 2_000,
  /** How long a write waits for a second copy on a machine without a vote: at least, besides the transfer, and at most. */
  secondCopy: { leastMs: 1_000, mostMs: 5_000 },
  /** Such a machine is not waited for again so soon after it was too slow. */
  slowMs: 10_000,
  /** For a read without a majority to merge the last commits, and how long a failure to do so is remembered. */
  minorityMergeMs: 5_000,
  minorityRetryMs: 30_000,
  /** How long after a commit the next one does without reading the register. */
  knownMs: 250,
  /** How long the free space is not measured again while there is plenty. */
  roomMs: 100,
  /** The longest random pause after a lost race, for each attempt. */
  contentionMs: 10,
  /** How often the groups are asked while something is staged. */
  settleMs: 500,
  /** How long the writer of a commit has to settle it before other machines do. */
  orphanMs: 30_000,
  sweep: { firstMs: 2_000, mostMs: 60_000 },
  /** How long a manifest is kept for a commit that has not been seen, besides the time that others may take to fetch it. */
  uncommittedMs: 300_000,
  /** The same for one of a private folder that no writer settles. */
  abandonedMs: 30 * 86_400_000,
} as const
