// Decides how far a fetch widens its windows for one supplier. The ordinary windows fill a LAN. A long link has more
// bytes in flight, its bandwidth times its round-trip time, and gets "extra" bytes on top of them. Pure.
import { limits } from '../../core/limits.ts'
import { exchangeLimits } from './limits.ts'

export interface LinkSample {
  /** The extra bytes during the sample. */
  extraBytes: number
  /** The bytes of the blocks that the fetch took from the supplier, and in what time. */
  receivedBytes: number
  elapsedMs: number
  /** The shortest round trip seen. A later one would include the queue that the window itself causes. */
  roundTripMs: number
  /** How many more extra bytes the budgets allow. */
  freeBytes: number
}

/** The extra bytes after a sample. */
export function extraBytesAfter(sample: LinkSample): number {
  const { extraBytes, receivedBytes, freeBytes } = sample
  const neededBytes = neededExtraBytes(sample)
  if (neededBytes >= extraBytes) return Math.min(neededBytes, extraBytes + freeBytes)

  // A window that was granted cannot be taken back, so it shrinks only as the sender uses it up. Small steps keep one
  // slow sample from emptying the link.
  const stepBytes = Math.min(receivedBytes, limits.blockBytesMax)
  return Math.max(neededBytes, extraBytes - stepBytes)
}

function neededExtraBytes({ receivedBytes, elapsedMs, roundTripMs }: LinkSample): number {
  if (roundTripMs < exchangeLimits.longLinkMs) return 0

  // The rate cannot exceed one window per round trip. Twice that lets it grow until something else limits it.
  const inFlightBytes = (receivedBytes * roundTripMs) / elapsedMs
  return Math.max(0, Math.floor(2 * inFlightBytes) - limits.streamWindowBytes)
}
