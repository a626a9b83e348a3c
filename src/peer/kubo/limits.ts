// The limits of Kubo's RPC and of the Pinning Service API. They bound the memory and the background work that clients
// can cause.

export const rpcLimits = {
  /** Entries of one upload, or of an answer that is not streamed. Each is kept in memory until the request ends. */
  entriesMax: 500_000,
  /** Arguments, blocks or CAR files of one request. */
  argumentsMax: 10_000,
  /** The size of a list of arguments that is sent as the body. */
  pipedBytesMax: 2 * 1024 * 1024,
  /** The length of an uploaded entry's path, or of a symbolic link's target. */
  pathBytesMax: 4_096,
  /** Blocks, pins or status lookups that one request processes concurrently. */
  atOnce: 16,
} as const

export const fileTreeLimits = {
  /** The changes that share one commit. The first of them waits for all the others. */
  changesPerCommit: 64,
  /** How often a commit begins again because another member has written first. */
  attemptsMax: 64,
  /** The displaced items of one commit that are kept one by one. For more, the old root is kept. They fit a message. */
  sparedItemsMax: 256,
  /** Attempts to commit a merge in the background, over about twenty minutes. Any write commits it too. */
  mergeAttemptsMax: 12,
  mergeRetry: { firstMs: 500, mostMs: 600_000 },
} as const

export const requestLimits = {
  /** Pinning Service API requests and background pins that one machine stores. All are kept in memory. */
  requestsMax: 10_000,
  /**
   * The most API requests for one CID. The cluster limits how many requests can keep one pin, and each API request
   * counts as one. This is half of that limit, which leaves room for the user to pin the CID too.
   */
  perCidMax: 32,
  /** The size of one request's JSON body. */
  bodyBytesMax: 16 * 1024,
  /** The stored error message of a failed attempt is cut to this length. */
  whyCharactersMax: 500,
  fetchesAtOnce: 4,
  /** Attempts before a request of the API fails. The waits between them add up to about half an hour. */
  attemptsMax: 8,
  retry: { firstMs: 15_000, mostMs: 900_000 },
  /** A new connection may be to a seeder, and shortens the pause of a background pin to this share. */
  pauseShareOnConnect: 1 / 8,
  /** A listing reuses the status `pinned` for this long, instead of asking about every pin again. */
  verdictMs: 10_000,
} as const
