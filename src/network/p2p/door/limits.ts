// Limits of the door, the listener for peers without the cluster secret ("visitors"). Anybody who can reach the port
// can use the door. A "guest" is a visitor that uses a shared link. A member may "forward" a visitor to another member
// that the visitor cannot dial.

export const doorLimits = {
  /**
   * The most visitors that no handler has accepted yet. When one more arrives, the oldest visitor from the network with
   * the most of them is dropped.
   */
  waitingMax: 64,
  /** Accepted visitors at a time. Each may have a full stream window in memory. */
  acceptedMax: 8,
  /**
   * Connections of guests at a time, served or forwarded. They do not count towards `acceptedMax`, so they cannot block
   * a join or a recovery. A guest has up to two.
   */
  guestsMax: 128,
  /** The part of `guestsMax` that one network can take: enough for a classroom. */
  guestsPerSite: 64,
  /** The most bytes forwarded at once. Small parts let every visitor keep receiving something under a rate limit. */
  forwardedBytesMax: 32 * 1024,
  /**
   * Timeout from a visitor's first byte until a handler accepts it. Long enough for a handshake and one request over a
   * slow link.
   */
  acceptMs: 20_000,
  /** A visitor's timeout for connecting, the handshake and selecting a service. */
  knockMs: 15_000,
  /**
   * Concurrent visitors forwarded to other members. Below `acceptedMax`, so that they cannot block a machine that uses
   * a recovery key.
   */
  forwardedMax: 4,
  /** Timeout for a whole forwarded visit. The target's door drops a visitor without a valid invite much sooner. */
  forwardMs: 90_000,
  /**
   * How often a visitor tries to be forwarded. The first try may be too early: members start forwarding to an admin
   * only a moment after it issues its first invite.
   */
  forwardTries: 3,
  forwardRetryMs: 1_500,
  /** Maximum size of a forwarding request, which is a PeerId as text. */
  peerBytesMax: 128,
  /** How often a finished visitor checks whether its last bytes have been sent. */
  flushPollMs: 50,
}
