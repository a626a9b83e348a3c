// The limits of uploads from the page, and what each kind of failure leads to. Pure.

/** @typedef {{ status: number, code?: string | undefined, message: string }} Failure `status` is 0 without an answer. */

export const uploadLimits = {
  /** A browser opens at most six connections to the peer, and the page needs some of them for its other requests. */
  parallelFiles: 3,
  /** The size of one upload request. It drops to `requestBytesMin` if a proxy refuses it. */
  requestBytes: 32 * 2 ** 20,
  requestBytesMin: 2 ** 20,
  /** After this many consecutive requests without progress, the request size is assumed to be too large. */
  vainWritesMax: 3,
  /** A sent file waits up to this long for others, so that they are all added to the folder in one change. */
  gatherMs: 3_000,
  /**
   * Sending pauses while this many sent files wait to be added to their folder: the peer keeps at most 1,000 unfinished
   * uploads.
   */
  finishedTogether: 200,
  /** Consecutive failures before an upload is abandoned: about an hour without progress. */
  failuresMax: 720,
  /** How often a file is sent again because the peer lost or rejected its content. */
  restartsMax: 2,
}

const temporaryCodes = ['STOPPING', 'NO_PEER', 'TIMED_OUT', 'CLIENT_GONE', 'CLOSED']
const singleFileCodes = [
  'NAME_INVALID',
  'TARGET_EXISTS',
  'REQUEST_INVALID',
  'UNREADABLE',
  'MISMATCH',
  'UPLOAD_UNKNOWN',
  'LINK_FULL',
]

/**
 * Decides how to handle a failure: `retry` after a pause, `skip` this file, or `stop` all uploads to the folder.
 * `failures` is the number of failures since the last progress.
 * @param {Failure} failure
 * @param {number} failures
 */
export function reactionTo({ status, code }, failures) {
  if (status === 401 || status === 403) return 'stop'
  if (code !== undefined && singleFileCodes.includes(code)) return 'skip'
  // A failure without a code comes from a proxy or from the network.
  const isTemporary = code === undefined ? [0, 408, 429, 502, 503, 504].includes(status) : temporaryCodes.includes(code)
  return isTemporary && failures < uploadLimits.failuresMax ? 'retry' : 'stop'
}

/** @param {number} failures */
export const pauseMs = (failures) => Math.min(5_000, 250 * 2 ** failures)

/**
 * How long a request may show no progress before it is aborted. The time grows with each earlier stall, because a slow
 * connection looks stalled while its buffers drain.
 * @param {number} stalls
 */
export const patienceMs = (stalls) => Math.min(120_000, 20_000 * (1 + stalls))
