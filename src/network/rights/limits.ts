// The limits and times of the ledger, each with its reason. The ledger is the history of roles, readers of private
// folders and folder keys, and consists of signed "statements". Their sizes are part of the stored format
// (docs/internals/formats.md).

import { KiB } from '../../base/quantities.ts'

export const ledgerLimits = {
  /**
   * The largest statement takes about 160 KiB: the one that introduces roles and lists all present and former members.
   */
  statementBytesMax: 256 * KiB,
  /**
   * Statements accepted directly from one author that is not an admin, so that one member cannot use up
   * `statementsMax`.
   */
  statementsPerMemberMax: 1_024,
  /** Every machine keeps all statements in memory, and their IDs must fit into one message. */
  statementsMax: 32_768,
  /** Keys in one statement; more are sent in several. */
  keysMax: 64,
  /**
   * Envelopes (the keys, encrypted for one recipient) in one statement. With `keysMax` they stay below
   * `statementBytesMax`.
   */
  envelopesMax: 64,
  /** Bytes of statements sent in one exchange: half of `limits.callBytesMax`. */
  exchangeBytesMax: 1024 * KiB,
  /** Rounds of exchanging statements in one sync with a peer. Any remaining statements follow in the next sync. */
  roundsMax: 16,
} as const

export const ledgerTimes = {
  /** Backoff after a failed ledger sync. It starts short, since a new member proves its membership within moments. */
  retry: { firstMs: 250, mostMs: 60_000 },
  /** How long recording a statement waits for the connected machines to receive it. */
  pushMs: 5_000,
  /**
   * The readers of a folder take turns in sending missing keys, this far apart, so that each can see whether the
   * previous one has already sent them.
   */
  handOutMs: 3_000,
  /** How often to check for folder keys to send. Changes wake the worker, so this is only a fallback. */
  idleMs: 3_600_000,
} as const
