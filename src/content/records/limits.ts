// Limits and durations of the records component, each with its reason. Those that other components share are in
// src/core/limits.ts and src/core/times.ts.
//
// A *dot* identifies one write, and *siblings* are concurrent values. A *stand-in* accepts a write for an offline
// owner, and keeps a *hint* to deliver it. *Strict* operations are linearizable: they use Paxos *ballots* among the
// voters that the *layout* lists.

import { KiB, MiB } from '../../base/quantities.ts'

export const runLimits = {
  /**
   * Store IDs that one store may add to a key's version, one for each process run (see dots.ts). Each takes about 25
   * bytes, in the record and in each write.
   */
  ownIdsMax: 16,
  /**
   * Entries in a key's version, from all stores, at which runs start to reuse IDs. The rest of `recordLimits.storesMax`
   * is left for crashes and new members.
   */
  idsMax: 128,
  /** A jump of the clock that starts a new run, because the machine may have been restored from a VM snapshot. */
  jumpMs: 60_000,
} as const

export const strictLimits = {
  /** Policies in a cluster. They are part of the layout, which has to fit into one message. */
  policiesMax: 256,
  /**
   * How many members may start any layout change in the background; more would compete. Every other member starts a
   * change only if its own entry in the layout is outdated.
   */
  initiatorsMax: 3,
  /** Members or keys that are queried concurrently. */
  concurrency: 16,
  /** Members searched for a key whose owners have not received it. Former owners are close to it on the ring. */
  searchedMax: 32,
  /** Memory for the values of keys whose next ballot is already prepared. */
  preparedBytesMax: 4 * 1024 * 1024,
  /**
   * How many recent local votes are timed to estimate the disk's latency. The shortest counts, and among this many at
   * least one has probably run without queuing.
   */
  ownVotesTimed: 16,
  /**
   * After losing a ballot, a proposer skips this many rounds, to overtake a rival that advances one round per write.
   */
  roundsSkipped: 1_024,
  /** Layout changes in one pass: finishing a transition, starting the next and finishing that, plus one lost ballot. */
  changesPerPassMax: 4,
} as const

export const strictTimes = {
  /**
   * How long a prepared ballot is used. Short, because a write that skips the prepare round does not check first that a
   * majority is online, and may reach only a minority. The limit does not apply to a write that returns as soon as its
   * value is chosen.
   */
  preparedMs: 100,
  /**
   * A proposer votes before the others only if a local commit takes at most this long. Voting first saves a round trip
   * but adds one commit, which costs more than it saves on a slower disk.
   */
  ownVoteMs: 5,
  /** Time for a member to report its status. */
  surveyMs: 2_000,
  /** Delay between the members that may start a layout change, so that their ballots do not compete. */
  staggerMs: 300,
  /** After a membership change, strict operations wait this long for the layout to follow. */
  followMs: 2_000,
  /** A strict operation starts no further ballot after this time. */
  operationMs: 10_000,
  /** How long a write stored by a single voter waits for a non-voting member to store a second copy. */
  secondCopyMs: 500,
  /** Pause between attempts at a layout change or a catch-up. */
  retry: { firstMs: 100, mostMs: 30_000 },
} as const

export const recordLimits = {
  /** Memory for the changes queued for a slow watcher: a few thousand small records. */
  watchedBytes: 4 * MiB,
  /** Store IDs in one key's version vector: enough for every member, with several disk replacements. */
  storesMax: 1_024,
  /** Size of a signed write: the largest value plus the largest causal context. */
  bodyBytesMax: 128 * KiB,
  /**
   * Dots of one write. It gets another when it is retried at a different member, so at most one per candidate issuer.
   */
  dotsMax: 64,
  /** IDs of replaced writes that a record keeps, to recognize a late duplicate. About 18 bytes each. */
  pastIdsMax: 16,
  /** Total size of a key's siblings after a write. Sets from several sides of a network split still fit in one call. */
  siblingsBytesMax: 256 * KiB,
  /** Records that a member may list for one partition: 1.6 billion over all partitions, and 60 MB per comparison. */
  inPartitionMax: 100_000,
  /** Size of an encoded sibling set. It must fit into one message in addition to `recordLimits.bytesPerMessage`. */
  setBytesMax: 1.5 * MiB,
  /** Dot counts reserved at a time, so that reserving costs one small commit per several thousand writes. */
  dotsReserved: 8_192,
  /** Replaced writes of a key that a replica shows in its history. */
  pastMax: 10,
  /** Size of a key's history. Small, because the history is rewritten with every change. */
  pastBytesMax: 8 * KiB,
  /** With this many hints or stand-in copies (about 100 MB of small records), a peer stands in for no further key. */
  hintsMax: 100_000,
  /** Earlier rings kept until their hand-off has ended. Beyond this, the oldest are dropped. */
  ringsMax: 8,
  /** Members after the owners that may stand in for them. */
  standInsMax: 3,
  /** Records in one message, whatever their size. */
  perMessage: 512,
  /** Bytes of records in one message: a quarter of the call size limit, leaving room for one set of any size. */
  bytesPerMessage: 512 * KiB,
  /** Keys with their hashes in one message. With the longest keys, they take half of the call size limit. */
  hashesPerMessage: 2_048,
  /** Partition ranges in one anti-entropy request. Two splits by this factor reach single partitions. */
  rangesMax: 128,
  /** Entries of a listing in one answer. */
  listed: 1_000,
  /** Concurrent read repairs. Further ones are skipped and left to anti-entropy. */
  repairsMax: 64,
  /** Attempts at a read or write that is interrupted because members join or leave. */
  plansMax: 4,
  /** Partitions handed off concurrently: enough to hide latency without saturating the link. */
  handOffInFlight: 16,
  /** Failed partitions after which a hand-off pauses, since their owners are probably offline. */
  handOffFailuresMax: 64,
  /** Keys queued for gossip: a few seconds of the fastest writer, and 4 MB with the longest keys. */
  newsWaiting: 8_192,
  /** In a cluster of up to this size, gossip goes to everybody. That costs little there, and bypasses a broken link. */
  floodedMembersMax: 3,
  /** Members that each get their own gossip message about a write. For more, one message goes to everybody. */
  newsRecipientsMax: 24,
  /** Prefixes that a member reports as watched. It reports shorter ones if it has more. */
  watchedPrefixesMax: 64,
  /** Size of one gossip message. */
  newsBytes: 16 * KiB,
  /** Memory for the last version of each watched key, so that it is reported once: about 10,000 small records. */
  reportedCacheBytes: 16 * MiB,
  /** Ballots that a compare-and-set tries: enough for competing writers of the key to finish first. */
  ballotsMax: 12,
  /** Size of the largest record that the cache of decoded sets accepts. */
  setRememberedBytes: 1 * KiB,
  /** Writes that share a signature. Twice as many would save little time and add 32 bytes to each write. */
  signedTogether: 16,
  /** Keys in the cache of decoded sets: enough for operations in progress. More would only burden the JavaScript GC. */
  setsRemembered: 256,
  /** Entries in each cache of verified signatures: a few seconds of writes. */
  verdictsMax: 8_192,
} as const

export const recordTimes = {
  /** How often pending quorum calls check their timeouts. */
  tickMs: 50,
  /** If an owner has not answered after this time, another owner or a stand-in is asked as well. */
  hedgeMs: 300,
  /** How long a best-effort call waits for missing answers. */
  settleMs: 1_000,
  /** Timeout of a call that requires a certain number of answers. */
  recordMs: 5_000,
  /** Time for an owner to issue a write before the next one is asked: enough for one commit over a slow link. */
  issueMs: 2_000,
  /** How often hint delivery checks whether owners are back online. */
  hintsPollMs: 1_000,
  /** Mean interval between anti-entropy comparisons. Each costs one small request if nothing differs. */
  antiEntropyEveryMs: 10_000,
  /**
   * Anti-entropy interval of a new store. Short, because it refuses strict calls until it has compared records with all
   * other owners.
   */
  fillEveryMs: 200,
  /** Delay before a hand-off retries unreachable owners, and asks again whether the other members have finished. */
  handOffRetryMs: 1_000,
  /** How often an idle hand-off worker checks the ring. A fallback, since ring changes wake it. */
  handOffPollMs: 30_000,
  /** How often expired tombstones are collected. */
  removalsEveryMs: 3_600_000,
  /** Longest pause between gossip messages: just under the second within which a watcher should learn of a write. */
  newsEveryMs: 800,
  /** How long a member that awaits one key is sent its changes. After that, the delay of polling hardly matters. */
  awaitedMs: 10_000,
  /** Pause between attempts to tell a member which prefixes this peer watches. */
  reportRetry: { firstMs: 250, mostMs: 60_000 },
  /** Upper bound of the random back-off after the first lost ballot. It grows with each further one. */
  ballotWaitMs: 50,
} as const
