// The bytes of small blocks in the catalog. In a large catalog, each write under a hash rewrites its own path of the B-tree, so new
// blocks get consecutive numbers there, called slots, and those of one transaction share their pages.
import { storeLimits } from './limits.ts'
import type { OrderedMap } from './ordered-map.ts'

/** The catalog version from the first slot on. An earlier release would take such blocks for lost. */
export const versionWithSlots = 5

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

  /** Within a transaction, which must also store the result in the block's entry. */
  put(key: Uint8Array, bytes: Uint8Array): Place {
    const place: Place = { kind: 'inline' }
    if (this.#blockCount() >= storeLimits.slotsFromBlocks) {
      place.slot = (this.#meta.get('slots') ?? 0) + 1
      if (place.slot === 1) this.#meta.put('version', versionWithSlots)
      // At once, because LMDB keeps the changes of work that throws, and a slot must never be used twice.
      this.#meta.put('slots', place.slot)
    }
    this.#bytes.put(inlineKey(key, place), bytes)
    return place
  }

  /** Within a transaction. */
  remove(key: Uint8Array, place: Place): void {
    this.#bytes.remove(inlineKey(key, place))
  }
}

/** No supported multihash begins with 0xff. */
export function inlineKey(key: Uint8Array, { slot }: Place): Uint8Array {
  if (!slot) return key
  const bytes = Buffer.allocUnsafe(7)
  bytes[0] = 0xff
  bytes.writeUIntBE(slot, 1, 6)
  return bytes
}
