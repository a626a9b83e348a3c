// Limits and times of the IDs of runs, strict operations, layouts and policies, each with its reason. Those of plain records are in
// src/core/limits.ts and src/core/times.ts.

export const runLimits = {
  /** IDs that the runs of one store add to a key's version. Each takes about 25 bytes, in the record and in each write. */
  ownIdsMax: 16,
  /** The same for all stores together. The rest of `recordStoresMax` is left for crashes and new members. */
  idsMax: 128,
  /** A jump of the clock that starts a new run, because the machine may have been restored with its memory. */
  jumpMs: 60_000,
} as const

export const strictLimits = {
  /** Policies in a cluster. They are part of the layout, which has to fit into one message. */
  policiesMax: 256,
  /** Members that start a layout change on their own. More would only compete. */
  driversMax: 3,
  /** Members or keys that are queried concurrently. */
  concurrency: 16,
  /** Members searched for a key whose owners have not received it. Former owners are close to it on the ring. */
  searchedMax: 32,
  /** Memory for the values of keys whose next ballot is already prepared. */
  preparedBytesMax: 4 * 1024 * 1024,
  /** Votes from which a member judges its disk: enough that one of them has met an idle event loop. */
  ownVotesTimed: 16,
  /** Rounds skipped after a lost ballot, to overtake a proposer that advances one round per write. */
  roundsSkipped: 1_024,
  /** Layout changes in one pass: finishing a transition, starting the next and finishing that, plus one lost ballot. */
  changesPerPassMax: 4,
} as const

export const strictTimes = {
  /** How long a prepared ballot is used. Short, because a write without a prepare round can remain with a minority. */
  preparedMs: 100,
  /** Voting before the others saves a round trip and adds the time of one commit, which does not pay on a slower disk. */
  ownVoteMs: 5,
  /** Time for a member to report its status. */
  surveyMs: 2_000,
  /** Head start of each driver over the next. */
  staggerMs: 300,
  /** After a membership change, strict operations wait this long for the layout to follow. */
  followMs: 2_000,
  /** A strict operation starts no further ballot after this time. */
  operationMs: 10_000,
  /** How long a write that only one voter has waits for a member without a vote to store it too. */
  secondCopyMs: 500,
  /** Pause between attempts at a layout change or a catch-up. */
  retry: { firstMs: 100, mostMs: 30_000 },
} as const
