// Stores the bytes of small blocks inside the catalog, keyed by hash while the catalog is small. In a large catalog
// each write under a hash would rewrite its own path of the B-tree, so new blocks are then keyed by consecutive
// numbers, called slots, and the blocks of one transaction share their pages.
import { storeLimits } from './limits.ts'
import type { OrderedMap } from './ordered-map.ts'

interface Place {
  kind: 'inline'
  slot?: number
}

export class InlineBlocks {
  readonly #bytes: OrderedMap
  readonly #meta: OrderedMap<number, string>
  readonly #blockCount: () => number

  constructor(bytes: OrderedMap, meta: OrderedMap<number, string>, blockCount: () => number) {
    this.#bytes = bytes
    this.#meta = meta
    this.#blockCount = blockCount
  }

  get(key: Uint8Array, place: Place): Uint8Array | undefined {
    return this.#bytes.get(inlineKey(key, place))
  }

  /** Stores the bytes. Call it within a transaction, which must also store the result in the block's entry. */
  put(key: Uint8Array, bytes: Uint8Array): Place {
    const place: Place = { kind: 'inline' }
    if (this.#blockCount() >= storeLimits.slotsFromBlocks) {
      place.slot = (this.#meta.get('slots') ?? 0) + 1
      // Save the counter first: LMDB keeps the changes of work that throws, and a slot must never be used twice.
      this.#meta.put('slots', place.slot)
    }

    this.#bytes.put(inlineKey(key, place), bytes)
    return place
  }

  /** Must be called within a transaction. */
  remove(key: Uint8Array, place: Place): void {
    this.#bytes.remove(inlineKey(key, place))
  }
}

/** The key of a block's bytes. Keys of slots begin with 0xff, which no supported multihash does. */
export function inlineKey(key: Uint8Array, { slot }: Place): Uint8Array {
  if (!slot) return key

  const bytes = Buffer.allocUnsafe(7)
  bytes[0] = 0xff
  bytes.writeUIntBE(slot, 1, 6)
  return bytes
}
