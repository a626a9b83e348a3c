// The in-memory mark sets of one garbage collection. Both are open-addressing hash tables with linear probing in typed
// arrays, because a `Set` of strings needs about 100 bytes per block. Their sizes are powers of two.

const initialSlots = 1_024

/**
 * A set of keys that stores 64-bit fingerprints: 11 to 21 bytes per key. `has` can be wrong only by returning true,
 * which keeps a block until a collection with another seed.
 */
export class FingerprintSet {
  readonly #hash: Hash
  /** Each slot is a pair of numbers, the two halves of a fingerprint. The second is 0 only in an empty slot. */
  #slots = new Uint32Array(2 * initialSlots)
  #size = 0

  constructor(hash: Hash) {
    this.#hash = hash
  }

  get size(): number {
    return this.#size
  }

  has(key: Uint8Array): boolean {
    if (this.#size === 0) return false

    const at = this.#find(this.#hash(key, 0), this.#secondHash(key))
    return this.#slots[at + 1] !== 0
  }

  add(key: Uint8Array): void {
    const isNew = this.#insert(this.#hash(key, 0), this.#secondHash(key))
    if (isNew) this.#size++
    if (isCrowded(this.#size, this.#slots.length / 2)) this.#grow()
  }

  #secondHash(key: Uint8Array): number {
    return this.#hash(key, 1) || 1
  }

  #grow(): void {
    const oldSlots = this.#slots
    this.#slots = new Uint32Array(2 * oldSlots.length)
    for (let at = 0; at < oldSlots.length; at += 2) {
      if (oldSlots[at + 1] !== 0) this.#insert(oldSlots[at]!, oldSlots[at + 1]!)
    }
  }

  #insert(first: number, second: number): boolean {
    const at = this.#find(first, second)
    if (this.#slots[at + 1] !== 0) return false

    this.#slots[at] = first
    this.#slots[at + 1] = second
    return true
  }

  /** The index of the slot that has this fingerprint, or of the empty slot where it belongs. */
  #find(first: number, second: number): number {
    const slots = this.#slots
    const mask = slots.length - 1

    let at = (first << 1) & mask
    while (slots[at + 1] !== 0) {
      if (slots[at] === first && slots[at + 1] === second) break
      at = (at + 2) & mask
    }
    return at
  }
}

/** The flags and the key length, one byte each, come before the key of an entry. */
const entryHeaderBytes = 2

/** An exact map from keys of at most 255 bytes to eight flags. It needs about 15 bytes per key besides the key. */
export class FlagMap {
  readonly #hash: Hash
  /** Offsets into `#entries`; 0 is an empty slot. */
  #slots = new Uint32Array(initialSlots)
  /** Flags, key length and key, one entry after the other. */
  #entries = Buffer.alloc(initialSlots)
  /** Starts at 1, so that no entry has offset 0. */
  #usedBytes = 1
  #size = 0

  constructor(hash: Hash) {
    this.#hash = hash
  }

  /** Sets flags of a key and returns those that it had before. */
  set(key: Uint8Array, flags: number): number {
    const slot = this.#find(key)
    const at = this.#slots[slot]!
    if (at !== 0) {
      const before = this.#entries[at]!
      this.#entries[at] = before | flags
      return before
    }

    this.#slots[slot] = this.#append(key, flags)
    this.#size++
    if (isCrowded(this.#size, this.#slots.length)) this.#grow()
    return 0
  }

  #grow(): void {
    const oldSlots = this.#slots
    this.#slots = new Uint32Array(2 * oldSlots.length)
    for (const at of oldSlots) {
      if (at !== 0) this.#slots[this.#find(this.#keyAt(at))] = at
    }
  }

  #append(key: Uint8Array, flags: number): number {
    const at = this.#usedBytes
    this.#usedBytes += entryHeaderBytes + key.length
    if (this.#usedBytes > this.#entries.length)
      this.#entries = Buffer.concat([this.#entries], Math.ceil(1.5 * this.#usedBytes))

    this.#entries[at] = flags
    this.#entries[at + 1] = key.length
    this.#entries.set(key, at + entryHeaderBytes)
    return at
  }

  #keyAt(at: number): Buffer {
    const keyLength = this.#entries[at + 1]!
    const keyStart = at + entryHeaderBytes
    return this.#entries.subarray(keyStart, keyStart + keyLength)
  }

  /** The slot that has this key, or the empty slot where it belongs. */
  #find(key: Uint8Array): number {
    const mask = this.#slots.length - 1
    let slot = this.#hash(key, 0) & mask
    while (this.#slots[slot] !== 0 && !this.#keyAt(this.#slots[slot]!).equals(key)) slot = (slot + 1) & mask
    return slot
  }
}

/** Returns one of two independent unsigned 32-bit hashes of a key. */
export type Hash = (key: Uint8Array, which: 0 | 1) => number

export function seededHash(seed: number): Hash {
  return (key, which) => {
    const factor = which === 0 ? 0x9e3779b1 : 0x85ebca6b
    let hash = Math.imul(seed + 1, factor)
    for (let at = 0; at < key.length; at++) {
      hash = Math.imul(hash ^ key[at]!, factor)
      hash ^= hash >>> 15
    }
    return hash >>> 0
  }
}

/** True if more than three quarters of the slots are used. */
function isCrowded(size: number, slots: number): boolean {
  return 4 * size > 3 * slots
}
