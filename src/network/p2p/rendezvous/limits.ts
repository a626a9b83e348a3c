// Limits and times of the rendezvous, each with its reason.
// A dial to one address has only seconds, so an attempt to connect outlives it.

export const rendezvousLimits = {
  /** One attempt to connect. Finding the open port of a symmetric NAT took up to 34 s in the laboratory. */
  attemptMs: 50_000,
  /** Attempts under way. Each is a lookup in the DHT, and may open hundreds of sockets. */
  attemptsMax: 8,
  /** After a failed attempt, dials to that peer fail at once for this long; doubled each time. A machine that wakes dials itself. */
  retry: { firstMs: 1_000, mostMs: 120_000 },
  /** Tries of a machine that joins or recovers: the other one may have turned the rendezvous on a moment ago. */
  visitTries: 4,
  visitRetryMs: 2_000,
  /** Routers forget an idle UDP mapping after as little as 30 s. */
  keepAliveMs: 10_000,
  /** Between two searches for the port of a symmetric NAT. A join needs two in a row; hyperdht's default is 20 s. */
  randomPunchMs: 2_000,
  /** hyperdht needs the answers of so many nodes to tell what kind of NAT it is behind. */
  nodesMin: 3,
  /** For telling the DHT that this machine leaves. */
  closeMs: 1_000,
}
