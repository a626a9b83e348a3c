// The limits and durations that only the HTTP servers use. Shared ones are in src/core. A *hub* is a reachable peer
// that others use to connect and to find content.

import { KiB, MiB } from '../../base/quantities.ts'

export const httpLimits = {
  /** Concurrent connections to a hub's routing API. A client has one or two, and a connection uses about 20 KB. */
  routingConnectionsMax: 512,
  /**
   * Concurrent connections from one IP address or IPv6 /64. An idle connection stays open for 15 s, so without this
   * limit one client could occupy them all.
   */
  routingConnectionsPerClient: 64,
  /** Concurrent searches that a hub runs for clients. Each may need a DHT lookup. */
  routingSearchesMax: 64,
  /** Requests that one address may send to a hub in a burst. A whole household may share the address. */
  routingBurst: 100,
  /** The sustained rate of requests from one address to a hub. */
  routingPerSecond: 10,
  /** Addresses that a hub's rate limiter tracks. An IPv6 /64 counts as one. */
  routingClientsMax: 10_000,
  /** Total size of the headers of a request to a hub. */
  routingHeaderBytesMax: 8 * KiB,
  /** Filters in one routing request: enough to name every transport and transfer protocol. */
  routingFiltersMax: 64,

  /** The URL and headers of a request on loopback. Kubo's RPC has its arguments there, and `xargs` sends 128 KiB. */
  localHeaderBytesMax: 256 * KiB,
  /** The same at `api.remote`, where anybody can open connections: about 1,000 CIDs. */
  remoteHeaderBytesMax: 64 * KiB,

  /** JSON body of an API request. */
  apiBodyBytesMax: 1 * MiB,
  /** A long JSON list is sent in chunks of about this size. */
  apiPieceCharacters: 64 * KiB,
  /** Concurrent event streams, one per open page: enough for several browsers with several tabs each. */
  eventStreamsMax: 64,
  /**
   * Further requests are refused once this many are overdue (see `overdueMs`). Common clients send fewer at a time, so
   * they are never refused.
   */
  overdueMax: 128,
} as const

export const httpTimes = {
  /** Cache lifetime of a routing response with results, as the specification suggests. */
  routingFreshMs: 300_000,
  /** Cache lifetime of an empty routing response, as the specification suggests. */
  routingEmptyFreshMs: 15_000,
  /** How long caches may serve a stale routing response: the lifetime of a provider record. */
  routingStaleMs: 48 * 3_600_000,

  /**
   * A request is overdue if its response has not begun after this long. It is shorter than the timeout of a request to
   * a member.
   */
  overdueMs: 2_000,
  /** The minimum interval between progress messages of the API. Ten per second look smooth. */
  progressMs: 100,
  /** Lifetime of a browser's session on the page, after which the user must log in again. */
  pageSessionMs: 90 * 24 * 3_600_000,
} as const
