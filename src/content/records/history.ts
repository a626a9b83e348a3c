// What a replica keeps of writes that were replaced, for `history`: the last ones, as many as fit. It is a courtesy to people,
// kept by each replica for itself; nothing is decided by it and nothing is repaired in it.
import { limits } from '../../core/limits.ts'
import { bytes, list, message } from '../../core/shapes.ts'
import { decodeWrite } from './encoding.ts'
import { invalid } from './errors.ts'
import type { PastWrite } from './types.ts'
import type { Write } from './version.ts'

const rows = message(list('history', bytes('past write', limits.recordPastBytesMax), limits.recordPastMax), {
  refuse: invalid,
})

/** The row after some more writes were replaced. */
export function addPast(row: Uint8Array | undefined, replaced: readonly Write[]): Uint8Array {
  let kept = [...(row ? rows.decode(row) : []), ...replaced.map(({ bytes }) => bytes)].slice(-limits.recordPastMax)
  let size = kept.reduce((sum, { byteLength }) => sum + byteLength, 0)
  while (size > limits.recordPastBytesMax) {
    size -= kept[0]!.byteLength
    kept = kept.slice(1)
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
