// The limits and intervals for testing who can reach this machine's links, and for keeping their content current.

export const linkLimits = {
  /** The most members that are asked to probe the addresses at which links are served. */
  askedMax: 4,
} as const

export const linkTimes = {
  /** How long a link's resolved CID is cached, so that a page with a hundred pictures resolves it only once. */
  freshMs: 5_000,
  /** The timeout for a member's answer to a probe request. */
  linkAskMs: 5_000,
  /** How long the result of probing who can open links is cached. */
  triedMs: 60_000,
  /** How often the current content of a linked name or folder is fetched, to be served while others are offline. */
  followEveryMs: 600_000,
} as const
