// Small pins often come in large numbers, and each costs more in requests and database transactions than in bytes.
// These are the limits by which they are batched.

import { limits } from '../../core/limits.ts'
import type { Pin } from './pin.ts'

export const smallPins = {
  /** A coordinator handles the first new small pin at once, and those that follow in batches at this interval. */
  gatherMs: 100,
  /** The interval after a batch of at least `floodPins`, unless somebody asks about a pin meanwhile. */
  floodGatherMs: 1_000,
  floodPins: 16,
  /** Pins in one batch, which takes one of a holder's fetch slots. Their progress must fit into one report. */
  batchPinsMax: 256,
  /** Bytes in one batch: few enough not to delay other fetches. */
  batchBytesMax: 4 * 1024 * 1024,
  /** A batch that receives nothing for this long is split up. */
  patienceMs: 5_000,
  /**
   * A holder reports each pin that it completes. If it has reported none for this long, the coordinator asks it about
   * the pins that are still queued.
   */
  silenceMs: 10_000,
  /** Since a report can be lost, a holder is also polled about a pin when its last answer is this old. */
  answerCountsMs: 1_800_000,
  /**
   * A coordinator normally writes the holders to a pin's record once all of them have their copies. If the pin's status
   * has been queried, it waits only this long for the slowest holder.
   */
  awaitedRecordMs: 200,
  /** Records that a coordinator writes at a time, and which share signatures, messages and transactions. */
  writesAtOnce: 128,
} as const

export function isSmall({ group, set, sizeBytes }: Pin): boolean {
  return !group && !set && sizeBytes <= limits.smallPinBytesMax
}
