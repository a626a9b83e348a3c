// Limits of the door. Anybody who can reach a peer's port can knock.

export const doorLimits = {
  /** Visitors that no handler has accepted yet. One more evicts the oldest from the site with the most. */
  waitingMax: 16,
  /** Accepted visitors at a time. Each may have a full stream window in memory. */
  acceptedMax: 8,
  /** From the first byte until a handler accepts. Long enough for a handshake and one request over a slow link. */
  acceptMs: 20_000,
  /** For connecting, the handshake and selecting a service. */
  knockMs: 15_000,
  /** Visitors that are forwarded to other members at a time: fewer than `acceptedMax`, so that they cannot keep a recovery out. */
  forwardedMax: 4,
  /** For all of a forwarded visit. The door behind drops a visitor without a valid ticket much sooner. */
  forwardMs: 90_000,
  /** A member hears of an issuer's first ticket a moment after it was printed. */
  forwardTries: 3,
  forwardRetryMs: 1_500,
  /** A PeerId as text. */
  peerBytesMax: 128,
  /** How often a finished visitor checks whether its last bytes have been sent. */
  flushPollMs: 50,
}
