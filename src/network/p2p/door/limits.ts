// Limits of the door, the listener for peers without the cluster secret. Anybody who can reach the port can use it.

export const doorLimits = {
  /** Visitors that no handler has accepted yet. One more evicts the oldest from the busiest network (`siteOf`). */
  waitingMax: 16,
  /** Accepted visitors at a time. Each may have a full stream window in memory. */
  acceptedMax: 8,
  /** From the first byte until a handler accepts. Long enough for a handshake and one request over a slow link. */
  acceptMs: 20_000,
  /** For connecting, the handshake and selecting a service. */
  knockMs: 15_000,
  /** Concurrent visitors forwarded to other members. Below `acceptedMax`, so that they cannot block a recovery. */
  forwardedMax: 4,
  /** Timeout for a whole forwarded visit. The target's door drops a visitor without a valid ticket much sooner. */
  forwardMs: 90_000,
  /** Attempts to be forwarded. Members start forwarding to an admin a moment after it issues its first ticket. */
  forwardTries: 3,
  forwardRetryMs: 1_500,
  /** Maximum size of a forwarding request, which is a PeerId as text. */
  peerBytesMax: 128,
  /** How often a finished visitor checks whether its last bytes have been sent. */
  flushPollMs: 50,
}
