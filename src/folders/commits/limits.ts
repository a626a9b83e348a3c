// The limits and times of commits, the linearizable writes to a folder (committer.ts). A commit has these steps:
// 1. Its changes are applied to a *draft* of the folder's state.
// 2. The new blocks are *staged*: stored provisionally on a majority of members. A *manifest* lists them.
// 3. The draft is written to the *register*, the record that orders the commits.
// 4. The blocks are added to the folder's *groups*, by which it is replicated for good. Once members have proven their
//    copies of those groups, the commit is *settled*, and its manifests are released.
//
// Members *forward* small writes to one *preferred* member, which commits them for all (preference.ts).
//
// The lengths of the register's lists are part of the stored format: existing versions of potluck refuse longer lists.

import { MiB } from '../../base/quantities.ts'

export const commitLimits = {
  /** Changes in one commit. */
  changesMax: 256,
  /** Larger content is staged before it joins a commit, so that it does not delay the other changes. */
  inlineBytesMax: MiB,
  /** The most bytes and blocks sent inside a staging request, which saves a fetch. They must fit into one message. */
  pushedBytesMax: 1.5 * MiB,
  pushedBlocksMax: 2_048,
  /** Nodes of a draft that are staged from memory, before they are in the store. */
  nodesInMemoryMax: 256,
  /** Staged manifests whose blocks the folder's groups do not have yet. At this limit, new commits wait. */
  stagedMax: 256,
  /**
   * After this many commits, their blocks are added to the groups without further delay. It is well below `stagedMax`,
   * because more commits arrive while the copies of those groups are being proven.
   */
  ungroupedMax: 96,
  /** Manifests of one commit, each for up to 16 GiB. */
  manifestsMax: 512,
  /** Beyond this many writers, a register drops those whose commits are settled, so that it fits into a record. */
  writersMax: 32,
  /** How many of each writer's latest commits have their keys listed in the register. */
  recentMax: 4,
  /** The size of a key's hash in that list. A collision only causes a retry. */
  keyBytes: 4,
  /**
   * Forwarding needs at least this many members. A sender that gets no answer must cancel its write in the register,
   * which takes a majority. With two members, it would need the one that does not answer.
   */
  forwardingMembersMin: 3,
  /** How many writes a member forwards at a time. It commits further ones itself, as one batch, which costs less. */
  forwardedMax: 32,
  /** Members to which a write is offered: the preferred one, and one that has just replaced it. */
  offersMax: 2,
  /** After this many writes in a row through one member, that member becomes the preferred one. */
  handOverWrites: 16,
  /** How many forwarded writes the register remembers, and the size of their random IDs. */
  ticketsMax: 64,
  ticketBytes: 8,
  /** How many conditional deletions the register remembers (one request can have 1,000), and the size of each. */
  receiptsMax: 1_024,
  receiptBytes: 6,
  /** The largest object that counts as a backup program's lock file. A lock file of restic has about 150 bytes. */
  lockBytesMax: 1_024,
  /** With this much free space, the last measurement is reused: so much is unlikely to be used up within `roomMs`. */
  plentyBytes: 1024 * MiB,
  /** Staging times out if it is slower than this. */
  bytesPerMsMin: 100,
  /** If staging is slower than this, one more member is asked. */
  bytesPerMsExpected: 10_000,
} as const

export const commitTimes = {
  /** The timeout of a read, and of staging apart from the transfer time. A commit may take a multiple of it. */
  deadlineMs: 20_000,
  /** If a member has not answered a staging request or the offer of a write by then, another member is asked. */
  hedgeMs: 2_000,
  /** How long a write waits for a second copy on a non-voter: `leastMs` plus the transfer time, up to `mostMs`. */
  secondCopy: { leastMs: 1_000, mostMs: 5_000 },
  /** How long the preferred member may take to commit a forwarded write. */
  forwardMs: 10_000,
  /** How long the register remembers conditional deletions after the last one. Clients give up retrying sooner. */
  receiptsMs: 900_000,
  /** How long a member is skipped after it was too slow to take a second copy, or did not take a forwarded write. */
  slowMs: 10_000,
  /** How long a read without a majority may take to merge the last commits. */
  minorityMergeMs: 5_000,
  /** If that merge fails, it is not retried for this long, unless the register changes. */
  minorityRetryMs: 30_000,
  /** For this long after a commit, the next one reuses the register instead of reading it. */
  knownMs: 250,
  /** How long a measurement of free space is cached while there is plenty. */
  roomMs: 100,
  /** The longest random pause after a lost race is this times the number of attempts. */
  contentionMs: 10,
  /** How often the groups' proofs are checked while manifests are staged. */
  settleMs: 500,
  /** How long the writer of a commit has to settle it before other machines do. */
  orphanMs: 30_000,
  /** The shortest and the longest pause between checks for staged manifests that can be released. */
  sweep: { firstMs: 2_000, mostMs: 60_000 },
  /** How long a manifest is kept if its commit never appears in the register. The time to transfer it is added. */
  uncommittedMs: 300_000,
  /** How long a private folder's committed manifest is kept if no writer settles it. */
  abandonedMs: 30 * 86_400_000,
} as const
