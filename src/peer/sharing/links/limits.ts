// The limits and intervals for testing who can reach this machine's links, for their passwords, and for their updates.

export const linkLimits = {
  /** The most members that are asked to probe the addresses at which links are served. */
  askedMax: 4,
  /** Wrong passwords that one client may try for a link within `linkTimes.linkGuessesMs`. */
  linkGuessesPerClient: 10,
  /**
   * Wrong passwords that all clients together may try for a link within `linkTimes.linkGuessesMs`. This allows for
   * typos, while guessing a password of eight letters takes over a thousand years.
   */
  linkGuesses: 100,
  /** Concurrent password checks. Each uses 32 MiB of memory. */
  linkGuessesAtATime: 2,
  /** Entries in the cache of password attempt counters, and in the cache of verified passwords. */
  linkGuessersMax: 10_000,
} as const

export const linkTimes = {
  /** How long the CID that a link resolves to is cached, so that a page with a hundred pictures resolves it once. */
  freshMs: 5_000,
  /** The timeout for a member's answer to a probe request. */
  linkAskMs: 5_000,
  /** How long the result of probing who can open links is cached. */
  triedMs: 60_000,
  /**
   * How often a link that follows a name or folder fetches its current content. The link can then be served while the
   * other machines are offline.
   */
  followEveryMs: 600_000,
  /** The time in which a used-up allowance of password attempts for a link refills completely. */
  linkGuessesMs: 900_000,
} as const
