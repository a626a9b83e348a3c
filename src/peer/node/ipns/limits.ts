// Limits and durations of IPNS keys and their background work. Those that also apply to a peer's own IPNS name are in
// src/network/routing/limits.ts.

export const ipnsLimits = {
  /** Every use of a key lists them all. */
  keysMax: 1_000,
  labelCharactersMax: 255,
  /** The admins for which one key is encrypted. With the largest key and IPNS record, they fit into a record. */
  readersMax: 256,
}

export const ipnsTimes = {
  /** The default lifetime of a record. A cluster's names outlast the absence of all admins by two thirds of it. */
  lifetimeMs: 30 * 24 * 3_600_000,
  /** How long a removed key can be restored: as long as a removed pin. */
  trashMs: 7 * 24 * 3_600_000,
  trashCheckMs: 24 * 3_600_000,
  /** How often the records are listed. Changes arrive through a watch, so listings only make up for lost messages. */
  relistMs: 3_600_000,
  /** The pause after a listing that too few members answered, and the longest one between looks at the wall clock. */
  retryMs: 60_000,
  /** The shortest time between two steps of a worker, which turns a burst of events into few steps. */
  restMs: 1_000,
  /** Each admin leaves the one before it this long to update a record, so that they rarely write concurrently. */
  turnMs: 3_000,
  /** How often an open peer checks whether the target of an imported value has been pinned. */
  pinPollMs: 5_000,
  /** The longest wait for a query without which the work can go on. */
  optionalQueryMs: 10_000,
}
