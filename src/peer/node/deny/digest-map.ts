// A map from digests to integers other than zero, in one typed array. A `Map` with half a million string keys takes
// three times the memory, and makes the heap grow by as much again. Entries cannot be removed.

/** A slot has the first 96 bits of the digest, and then the value. A value of zero marks a free slot. */
const slotWords = 4

function wordAt(digest: string, at: number): number {
  let word = 0
  for (let byte = 4 * at; byte < 4 * at + 4; byte++) word = (word << 8) | digest.charCodeAt(byte)
  return word
}

/** The offset of the slot that has this key, or of the free one that would get it. */
function offsetOf(slots: Int32Array, first: number, second: number, third: number): number {
  const mask = slots.length - 1
  // A list can give any digests, such as consecutive ones, so all words must decide where the search begins.
  const mixed = Math.imul(first ^ Math.imul(second ^ Math.imul(third, 0x9e3779b1), 0x85ebca6b), 0xc2b2ae35)

  let at = ((mixed ^ (mixed >>> 15)) * slotWords) & mask
  while (slots[at + 3] !== 0 && (slots[at] !== first || slots[at + 1] !== second || slots[at + 2] !== third))
    at = (at + slotWords) & mask
  return at
}

export class DigestMap {
  #slots = new Int32Array(16 * slotWords)
  #size = 0

  /** A digest has one character for each byte. Zero if it is absent. */
  get(digest: string): number {
    return this.#slots[offsetOf(this.#slots, wordAt(digest, 0), wordAt(digest, 1), wordAt(digest, 2)) + 3]!
  }

  set(digest: string, value: number): void {
    const isHalfFull = 2 * this.#size * slotWords >= this.#slots.length
    if (isHalfFull) this.#grow()

    const key = [wordAt(digest, 0), wordAt(digest, 1), wordAt(digest, 2)] as const
    const at = offsetOf(this.#slots, ...key)
    if (this.#slots[at + 3] === 0) this.#size++

    this.#slots.set(key, at)
    this.#slots[at + 3] = value
  }

  #grow(): void {
    const old = this.#slots
    this.#slots = new Int32Array(2 * old.length)

    for (let from = 0; from < old.length; from += slotWords) {
      if (old[from + 3] === 0) continue

      const to = offsetOf(this.#slots, old[from]!, old[from + 1]!, old[from + 2]!)
      this.#slots.set(old.subarray(from, from + slotWords), to)
    }
  }
}
