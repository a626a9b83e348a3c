// The limits and times of the ledger, each with its reason.
// The sizes of statements are part of the stored format (docs/internals/formats.md).
const KiB = 1024

export const ledgerLimits = {
  /** A founding of the largest cluster, with all its former members, takes about 160 KiB. */
  statementBytesMax: 256 * KiB,
  /** Statements that a machine takes from their author if that is no admin. Admins are not limited by the others' use. */
  statementsPerMemberMax: 1_024,
  /** Every machine keeps all statements in memory, and their IDs must fit into one message. */
  statementsMax: 32_768,
  /** Keys in one statement; more are sent in several. */
  keysMax: 64,
  /** Envelopes in one statement. With `keysMax` they stay below `statementBytesMax`. */
  envelopesMax: 64,
  /** Half of a call. */
  exchangeBytesMax: 1024 * KiB,
  /** Exchanges in one comparison; the rest follows in the next. */
  roundsMax: 16,
} as const

export const ledgerTimes = {
  /** A new member proves itself within moments, so the first retries come soon. */
  retry: { firstMs: 250, mostMs: 60_000 },
  /** How long a change waits for the connected machines to take it. */
  pushMs: 5_000,
  /** Between the turns of two readers at handing out keys: long enough for the first one's statement to arrive. */
  handOutMs: 3_000,
  /** Changes wake the workers, so this is only a fallback. */
  idleMs: 3_600_000,
} as const
