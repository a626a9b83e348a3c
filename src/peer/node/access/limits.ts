// The limits and times of role invites, each with its reason. A joining machine redeems such an invite at the
// machine that issued it. The limits of the connection for that are in src/network/p2p/door.

export const roleInviteLimits = {
  /** The most role invites that an issuer stores. */
  storedMax: 4_096,
  /**
   * How long a role invite that no longer works is remembered, counted from its expiry or else its creation, so that a
   * late attempt can be refused with the reason.
   */
  rememberMs: 30 * 86_400_000,
  /**
   * Default lifetime of a role invite: long enough to set up a laptop, and short enough that one found in an old email
   * has expired.
   */
  lifetimeMs: 2 * 86_400_000,
  /** A request contains only a token, two PeerIds and a signature. */
  requestBytesMax: 512,
  /** An answer contains the whole ledger, which is a few kilobytes in most clusters. */
  answerBytesMax: 64 * 1024 * 1024,
  /** Timeout of a redemption. The issuer may first have to notify the connected machines and replace the secret. */
  redeemMs: 60_000,
  /** Redemptions through a relay that one connection may have open. */
  streamsMax: 2,
}
