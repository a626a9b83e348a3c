// The most recently replaced writes of a key, limited in number and size, which `history` shows to users. Each owner
// keeps its own list. The list is never repaired, so what it lacks proves nothing.

import { bytes, list, message } from '../../core/shapes.ts'
import { decodeWrite } from './encoding.ts'
import { invalid } from './errors.ts'
import { recordLimits } from './limits.ts'
import type { PastWrite } from './types.ts'
import type { Write } from './version.ts'

const rows = message(list('history', bytes('past write', recordLimits.pastBytesMax), recordLimits.pastMax), {
  refuse: invalid,
})

/** Appends replaced writes to a history row, dropping the oldest ones beyond the limits. */
export function addPast(row: Uint8Array | undefined, replaced: readonly Write[]): Uint8Array {
  const earlier = row ? rows.decode(row) : []
  const kept = [...earlier, ...replaced.map(({ bytes }) => bytes)].slice(-recordLimits.pastMax)

  let sizeBytes = kept.reduce((sum, { byteLength }) => sum + byteLength, 0)
  while (sizeBytes > recordLimits.pastBytesMax) {
    const oldest = kept.shift()!
    sizeBytes -= oldest.byteLength
  }
  return rows.encode(kept)
}

/** Writes of a row, the oldest first. */
export function pastWrites(row: Uint8Array): Write[] {
  return rows.decode(row).map(decodeWrite)
}

export function shownPast({ value, author, id, atMs }: Write): PastWrite {
  return { value, removed: value === undefined, author, writeId: id, atMs }
}
