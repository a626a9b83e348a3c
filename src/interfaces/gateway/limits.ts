// The limits and durations that only the gateway uses. Shared ones are in src/core.

import { KiB } from '../../base/quantities.ts'

export const gatewayLimits = {
  /** Concurrent connections to a gateway. */
  gatewayConnectionsMax: 512,
  /** Concurrent requests. Each holds the block that it is sending in memory. */
  requestsMax: 128,
  /** Blocks that all requests together may read in advance: enough for eight downloads at full speed. */
  readAheadBlocks: 56,
  /** Total size of a request's headers. Browsers send long ones. */
  headerBytesMax: 16 * KiB,
  /** Entries in the cache of resolved paths: enough for a few web sites and albums, in a few megabytes. */
  waysMax: 10_000,
  /** Paths with more characters than this are not stored in the cache of resolved paths. */
  wayCharactersMax: 300,
  /** Bytes read from the start of a file to detect its media type, if its name does not determine it. */
  mediaTypeBytes: 4 * KiB,
  /** A directory listing is sorted only if it has at most this many entries. */
  folderPageSorted: 2_000,
  /** The largest request body accepted from a link's password form. */
  linkFormBytesMax: 8 * KiB,
  /** Bytes of a text file that a link's page shows as a preview. */
  linkTextBytes: 256 * KiB,
  /** The most entries that a link's page sorts in memory for a gallery. A larger directory is an unsorted list. */
  linkEntriesSorted: 100_000,

  /** The largest JSON or CBOR block whose content is shown on its HTML page. */
  dataPageBytes: 256 * KiB,
  /** Links listed on the HTML page of a JSON or CBOR block. */
  dataPageLinks: 1_000,
  /** The maximum size of a web site's `_redirects` file, as the specification sets it. */
  redirectsBytes: 64 * KiB,
} as const

export const gatewayTimes = {
  /**
   * After this long without receiving a block, the gateway reports the content as unavailable. It is short enough that
   * clients get this answer before their own timeout.
   */
  patienceMs: 20_000,
  /** A request fails with a timeout unless the first byte of its response is ready within this time. */
  gatewayMs: 30_000,
  /** A request whose response has not begun after this long may lose its slot. Local content takes far less. */
  searchingMs: 1_000,
  /** So may one that has transferred no block for this long, which for the largest usual ones is 50 kB/s. */
  stalledMs: 20_000,
  /** An idle connection is closed after this time, or after twice as long if the client has stopped reading. */
  idleMs: 60_000,
} as const
