// Maps blocks to small numbers in 14 to 28 bytes each, so that the blocks of millions of files fit into memory. It is a
// hash table with linear probing. It keeps a 64-bit fingerprint of each hash, seeded per index so that nobody can
// prepare two blocks that collide.
import type { CID } from 'multiformats/cid'
import type { Random } from '../base/random.ts'

const initialSlots = 256
const loadMax = 0.85
/** 32-bit words per slot: two for the fingerprint, and one for the value plus 1, so that 0 marks an empty slot. */
const wordsPerSlot = 3

export class BlockIndex {
  readonly #seeds: readonly [number, number]
  readonly #isByCodec: boolean
  #slots = new Int32Array(initialSlots * wordsPerSlot)
  /** The two halves of the fingerprint that `#fingerprint` computed last. */
  #high = 0
  #low = 0
  size = 0

  /** With `isByCodec`, the same bytes under two codecs are two entries, as they can have different links. */
  constructor(random: Random, { isByCodec = false } = {}) {
    this.#isByCodec = isByCodec
    const seed = (): number => Math.floor(random.unit() * 2 ** 32) | 0
    this.#seeds = [seed(), seed()]
  }

  get(cid: CID): number | undefined {
    this.#fingerprint(cid)
    const stored = this.#slots[this.#find(this.#high, this.#low) + 2]!
    return stored === 0 ? undefined : stored - 1
  }

  has(cid: CID): boolean {
    return this.get(cid) !== undefined
  }

  set(cid: CID, value = 0): void {
    const isTooFull = (this.size + 1) * wordsPerSlot > this.#slots.length * loadMax
    if (isTooFull) this.#grow()

    this.#fingerprint(cid)
    const isNew = this.#put(this.#high, this.#low, value + 1)
    if (isNew) this.size++
  }

  #put(high: number, low: number, stored: number): boolean {
    const at = this.#find(high, low)
    const isNew = this.#slots[at + 2] === 0
    this.#slots[at] = high
    this.#slots[at + 1] = low
    this.#slots[at + 2] = stored
    return isNew
  }

  /** The index in `#slots` of the slot with this fingerprint, or of the empty one where it belongs. */
  #find(high: number, low: number): number {
    const slots = this.#slots
    const mask = slots.length / wordsPerSlot - 1
    for (let slot = low & mask; ; slot = (slot + 1) & mask) {
      const at = slot * wordsPerSlot
      const isEmpty = slots[at + 2] === 0
      if (isEmpty || (slots[at] === high && slots[at + 1] === low)) return at
    }
  }

  #grow(): void {
    const old = this.#slots
    this.#slots = new Int32Array(2 * old.length)

    for (let at = 0; at < old.length; at += wordsPerSlot) {
      if (old[at + 2] !== 0) this.#put(old[at]!, old[at + 1]!, old[at + 2]!)
    }
  }

  /** Leaves the result in `#high` and `#low`, so that a lookup allocates nothing. */
  #fingerprint({ code, multihash: { bytes } }: CID): void {
    let [high, low] = this.#seeds
    if (this.#isByCodec) low ^= code

    for (const byte of bytes) {
      high = Math.imul(high ^ byte, 0x9e3779b1)
      high ^= high >>> 15
      low = Math.imul(low ^ high, 0x85ebca6b)
      low ^= low >>> 13
      high = (high + low) | 0
    }

    this.#high = high
    this.#low = low
  }
}
