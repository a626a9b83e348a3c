// Sizes the receive window of an application's stream: how many bytes the other side may send before it has to wait.
// Pure.

import { limits } from '../../core/limits.ts'
import { networkLimits } from './limits.ts'

interface WindowLoad {
  /** The connection's streams that share the budget, and their unread bytes together. */
  streams: number
  allUnreadBytes: number
  /** This stream's unread bytes, and all that it has ever received. */
  unreadBytes: number
  receivedBytes: number
}

/**
 * The streams of one connection share a budget for unread data, because a connection with too much of it is no longer
 * read at all (libp2p/backpressure.ts).
 */
export function windowOf(load: WindowLoad): number {
  const { applicationUnreadBytesMax, applicationWindowBytesMin } = networkLimits
  const freeBytes = applicationUnreadBytesMax - load.allUnreadBytes
  const shareBytes = Math.floor(freeBytes / Math.max(1, load.streams))

  // A window cannot be taken back, so a stream gets a large one only once it has carried that much.
  const wantedBytes = Math.min(limits.streamWindowBytes, 2 * load.receivedBytes)

  // Each stream gets enough to make progress, even if the budget is used up.
  const leastBytes = Math.max(0, applicationWindowBytesMin - load.unreadBytes)
  return Math.max(leastBytes, Math.min(shareBytes, wantedBytes))
}
