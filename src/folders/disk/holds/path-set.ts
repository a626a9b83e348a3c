// A set of paths in 8 bytes each, for comparing folders of millions of files. Add all paths before querying it. It
// keeps 48-bit hashes: with a million paths, the false positive rate is one in 280 million.

import { bisect } from '../../../base/bisect.ts'
import { sha256Text } from '../../../core/block.ts'

export class PathSet {
  #hashes = new Float64Array(1_024)
  #size = 0
  #isSorted = true

  add(path: string): void {
    if (this.#size === this.#hashes.length) {
      const larger = new Float64Array(2 * this.#size)
      larger.set(this.#hashes)
      this.#hashes = larger
    }
    this.#hashes[this.#size++] = hashOf(path)
    this.#isSorted = false
  }

  has(path: string): boolean {
    if (!this.#isSorted) this.#hashes.subarray(0, this.#size).sort()
    this.#isSorted = true
    const hash = hashOf(path)
    const low = bisect(0, this.#size, (at) => this.#hashes[at]! < hash)
    return low < this.#size && this.#hashes[low] === hash
  }
}

/** The first six bytes of the path's SHA-256, which a float holds exactly. */
function hashOf(path: string): number {
  const digest = sha256Text(path)
  let hash = 0
  for (let at = 0; at < 6; at++) hash = hash * 256 + digest.charCodeAt(at)
  return hash
}
