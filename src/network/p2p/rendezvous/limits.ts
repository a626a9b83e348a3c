// Limits and times of the rendezvous: a DHT (hyperdht) through which machines connect without an open port.
// libp2p gives a dial only seconds per address, so a connection attempt continues after the dial has timed out.

export const rendezvousLimits = {
  /** Timeout for one connection attempt. Finding the open port of a symmetric NAT took up to 34 s in lab tests. */
  attemptMs: 50_000,
  /** Concurrent connection attempts. Each is a lookup in the DHT, and may open hundreds of sockets. */
  attemptsMax: 8,
  /**
   * Backoff after a failed attempt, during which dials to that peer fail at once. It can be long, because a peer that
   * comes back online dials us.
   */
  retry: { firstMs: 1_000, mostMs: 120_000 },
  /**
   * How often a machine that joins or recovers tries to connect. The machine that it dials may have only just turned
   * the rendezvous on.
   */
  visitTries: 4,
  visitRetryMs: 2_000,
  /** The interval of keep-alive packets. Routers forget an idle UDP mapping after as little as 30 s. */
  keepAliveMs: 10_000,
  /** Delay between searches for a symmetric NAT's port. A join needs two in a row; hyperdht's default is 20 s. */
  randomPunchMs: 2_000,
  /** hyperdht needs the answers of this many nodes to tell what kind of NAT it is behind. */
  nodesMin: 3,
  /** Timeout for withdrawing this machine's announcement from the DHT. */
  closeMs: 1_000,
}
