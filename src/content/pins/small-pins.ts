// Small pins often come in large numbers, and each costs more in requests and database transactions than in bytes.
// These are the limits by which they are batched.

import { limits } from '../../core/limits.ts'
import type { Pin } from './pin.ts'

export const smallPins = {
  /** A coordinator handles the first new small pin at once, and those that follow in batches at this interval. */
  gatherMs: 100,
  /** A batch takes one of a holder's fetch slots. It is small enough for one report, and not to delay other fetches. */
  batchPinsMax: 256,
  batchBytesMax: 4 * 1024 * 1024,
  /** A batch that receives nothing for this long is split up. */
  patienceMs: 5_000,
  /** A holder reports each pin that it completes. It is polled about queued pins after reporting none for this long. */
  silenceMs: 10_000,
  /** Since a report can be lost, a holder is also polled about a pin when its last answer is this old. */
  answerCountsMs: 1_800_000,
  /**
   * Holders are normally recorded once all have their copies. If the pin's status is queried, the write waits only this
   * long for the slowest.
   */
  awaitedRecordMs: 200,
  /** Records that a coordinator writes at a time, and which share signatures, messages and transactions. */
  writesAtOnce: 128,
} as const

export function isSmall({ group, set, sizeBytes }: Pin): boolean {
  return !group && !set && sizeBytes <= limits.smallPinBytesMax
}
