// The nodes of a very large simulated network, stored only as sorted 32-bit IDs, at 4 bytes each. There are no routing
// tables: buckets and fingers are computed from the IDs on demand. Random values are hashes of the seed and the
// arguments, so repeating a computation gives the same result.

import { bisect } from '../../../base/bisect.ts'
import type { Random } from '../../../base/random.ts'

const idBits = 32
const idCount = 2 ** idBits

/** With more nodes, 32-bit IDs would be too dense to behave like real, longer IDs. */
export const populationMax = 2 ** 28

export class Population {
  /** Sorted and unique. A node is identified by its index in this array. */
  readonly ids: Uint32Array
  /** For each ID prefix, the first node with that prefix. This narrows a search to a few nodes. */
  readonly #starts: Uint32Array
  readonly #startBits: number
  readonly #seed: number

  /** `ids` must be sorted and unique. */
  constructor(ids: Uint32Array, seed: number) {
    const size = ids.length
    this.ids = ids
    this.#seed = seed

    this.#startBits = Math.min(22, Math.max(1, Math.floor(Math.log2(size))))
    this.#starts = startsByPrefix(ids, this.#startBits)
  }

  get size(): number {
    return this.ids.length
  }

  /** The first node whose id is at least `id`; the number of nodes if there is none. */
  firstFrom(id: number): number {
    if (id >= idCount) return this.size
    const slot = id >>> (idBits - this.#startBits)
    return bisect(this.#starts[slot]!, this.#starts[slot + 1]!, (at) => this.ids[at]! < id)
  }

  /** The half-open range of nodes whose IDs begin with the first `bits` bits of `id`. */
  within(id: number, bits: number): [from: number, to: number] {
    const width = 2 ** (idBits - bits)
    const start = Math.floor(id / width) * width
    return [this.firstFrom(start), this.firstFrom(start + width)]
  }

  /** The nodes nearest to a key by XOR, nearest first. */
  nearest(key: number, count: number): number[] {
    // Shorten the shared prefix until it covers enough nodes.
    let [from, to] = this.within(key, idBits)
    for (let bits = idBits - 1; bits >= 0 && to - from < count; bits--) [from, to] = this.within(key, bits)

    const nodes = Array.from({ length: to - from }, (_, index) => from + index)
    return nodes.sort((a, b) => this.distance(a, key) - this.distance(b, key)).slice(0, count)
  }

  /**
   * How many nodes are nearer to a key than this one, by XOR. A nearer ID agrees with the node's up to some bit at
   * which the node differs from the key, and has the key's bit there. For the node 0110 and the key 0000, these are the
   * IDs that begin with 00 or 010.
   */
  countNearer(node: number, key: number): number {
    const distance = this.distance(node, key)
    let nearer = 0
    for (let position = 0; position < idBits; position++) {
      const bit = 2 ** (idBits - 1 - position)
      const differsFromKey = (distance & bit) !== 0
      if (!differsFromKey) continue

      const flippedId = (this.ids[node]! ^ bit) >>> 0
      const [from, to] = this.within(flippedId, position + 1)
      nearer += to - from
    }
    return nearer
  }

  distance(node: number, key: number): number {
    return (this.ids[node]! ^ key) >>> 0
  }

  /** A pseudorandom number in [0, 1), determined by the seed and the arguments. */
  chance(a: number, b: number, c = 0): number {
    // An integer hash: combine the arguments, and then mix the bits.
    let mixed = Math.imul(a ^ this.#seed, 0x9e3779b1) ^ Math.imul(b + 0x7f4a7c15, 0x85ebca6b) ^ Math.imul(c, 0xc2b2ae35)
    mixed = Math.imul(mixed ^ (mixed >>> 16), 0x21f0aaad)
    mixed = Math.imul(mixed ^ (mixed >>> 15), 0x735a2d97)
    return ((mixed ^ (mixed >>> 15)) >>> 0) / idCount
  }
}

/** For each prefix of `prefixBits` bits, the number of IDs with a smaller one. That is the index of its first ID. */
function startsByPrefix(ids: Uint32Array, prefixBits: number): Uint32Array {
  const starts = new Uint32Array(2 ** prefixBits + 1)

  // Count the IDs of each prefix in the entry of the next prefix, and then turn the counts into running totals.
  for (const id of ids) {
    const prefix = id >>> (idBits - prefixBits)
    starts[prefix + 1]!++
  }
  for (let prefix = 1; prefix < starts.length; prefix++) starts[prefix]! += starts[prefix - 1]!
  return starts
}

/** Creates `size` nodes with random IDs. */
export function randomPopulation(size: number, random: Random): Population {
  const ids = new Uint32Array(size)
  // Leave room at the top of the range for the duplicates that are incremented below.
  for (let node = 0; node < size; node++) ids[node] = random.unit() * (idCount - 2 ** 16)
  ids.sort()

  // Replace each duplicate with the next free ID.
  for (let node = 1; node < size; node++) {
    if (ids[node]! <= ids[node - 1]!) ids[node] = ids[node - 1]! + 1
  }
  return new Population(ids, Math.floor(random.unit() * idCount))
}

/** The length of the common prefix of two IDs, in bits. */
export function sharedBits(a: number, b: number): number {
  return Math.clz32(a ^ b)
}
