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
  /** How often a finished visitor checks whether its last bytes have been sent. */
  flushPollMs: 50,
}
