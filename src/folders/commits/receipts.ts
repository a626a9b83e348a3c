// The *receipts* of a folder's latest conditional deletions, by which a client's retry is recognized. A deletion leaves
// no object that could name its call, so the register lists them. A receipt is the beginning of a call's ID. Pure.
import { sameBytes } from '../../base/bytes.ts'
import { bytes, count, row, type TypeOf } from '../../core/shapes.ts'
import { commitLimits, commitTimes } from './limits.ts'

const { receiptBytes, receiptsMax } = commitLimits

/** `packed` has the receipts, oldest first. `atMs` is when the last was added. */
export const receiptsShape = row('receipts', { atMs: count('time'), packed: bytes('list', receiptsMax * receiptBytes) })
export type Receipts = TypeOf<typeof receiptsShape>

export function hasReceipt(receipts: Receipts | undefined, callId: Uint8Array): boolean {
  if (!receipts) return false

  const wanted = callId.subarray(0, receiptBytes)
  for (let at = 0; at < receipts.packed.byteLength; at += receiptBytes) {
    if (sameBytes(receipts.packed.subarray(at, at + receiptBytes), wanted)) return true
  }
  return false
}

/** The receipts after a commit. Every commit carries them, so they are dropped once no retry is expected. */
export function withReceipts(
  before: Receipts | undefined,
  callIds: readonly Uint8Array[],
  nowMs: number,
): Receipts | undefined {
  const isCurrent = before !== undefined && Math.abs(nowMs - before.atMs) < commitTimes.receiptsMs
  const kept = isCurrent ? before : undefined
  if (callIds.length === 0) return kept

  const added = callIds.map((callId) => callId.subarray(0, receiptBytes))
  const all = Buffer.concat(kept ? [kept.packed, ...added] : added)
  return { atMs: Math.max(0, Math.round(nowMs)), packed: all.subarray(-receiptsMax * receiptBytes) }
}
