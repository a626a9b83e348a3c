// Small pins come in floods, and each costs more in requests and commits than in bytes. These are the limits by which they are batched.
import type { Pin } from './pin.ts'

export const smallPins = {
  bytesMax: 64 * 1024,
  /** A coordinator takes up a new one at once, and those that follow at this interval. */
  gatherMs: 100,
  /** A batch takes one of a holder's places. One report covers it, and other fetches do not wait long for it. */
  batchPinsMax: 256,
  batchBytesMax: 4 * 1024 * 1024,
  /** A batch that receives nothing for this long is split up. */
  patienceMs: 5_000,
  /** A holder reports each pin that it completes. It is asked about its queue only after it has reported none for this long, */
  silenceMs: 10_000,
  /** or, since a report can be lost, when its answer is this old. */
  answerCountsMs: 1_800_000,
  /** A record names its holders once all have their copies. One that somebody asks about waits only this long for the slowest. */
  awaitedRecordMs: 200,
  /** Records that a coordinator writes at a time, and which share signatures, messages and commits. */
  writesAtOnce: 128,
} as const

export function isSmall({ group, set, sizeBytes }: Pin): boolean {
  return !group && !set && sizeBytes <= smallPins.bytesMax
}
