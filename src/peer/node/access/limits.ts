// The limits and times of tickets, each with its reason.
// Those of the connection over which a ticket is redeemed are in src/net/door.

export const ticketLimits = {
  /** Tickets that an issuer stores. Every plain `invite` adds one, and only `rotate` ends those. */
  storedMax: 4_096,
  /** For how long a ticket that has ended is remembered, so that a late attempt is told why it fails. */
  rememberMs: 30 * 86_400_000,
  /** The default life of a ticket that grants folders: enough to set up a laptop, and soon harmless in a mailbox. */
  grantingMs: 2 * 86_400_000,
  /** A token, a PeerId and a signature. */
  requestBytesMax: 512,
  /** The whole ledger, which is some kilobytes in most clusters. */
  answerBytesMax: 64 * 1024 * 1024,
  /** The issuer may have to tell the connected machines and replace the secret before it answers. */
  redeemMs: 60_000,
  /** Redemptions through a relay that one connection may have open. */
  streamsMax: 2,
}
