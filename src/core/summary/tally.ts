// Sums over many rows. For each kind of row and each partition (a range of keys) there is a *cell* with a count, a size
// and a digest. The digest is the XOR of the rows' hashes, so tallies can be added and subtracted in any order. Pure.
import { bytesOfText } from '../../base/bytes.ts'
import { chunksOf } from '../../base/parallel.ts'
import { sha256Text } from '../block.ts'
import { decodeCbor, encodeCbor } from '../cbor.ts'

export const digestBytes = 16

/** What one row adds to a tally. */
export interface Share {
  kind: string
  digest?: Uint8Array
  sizeBytes?: number
}

/** Where the fields of an encoded cell begin. Its first two bytes are the partition. */
const offsets = { count: 2, sizeBytes: 6, digest: 14 }
const cellBytes = offsets.digest + digestBytes
/** Keeps each encoded part within one page of the catalog. */
const cellsPerPart = 56

/** The cells of one kind of row, and their totals. */
interface KindSums {
  /** By partition, the offset of the cell in the tally's buffer. Objects would take four times the memory. */
  slots: Map<number, number>
  count: number
  sizeBytes: number
}

const noSlots: ReadonlyMap<number, number> = new Map()
const scratchCell = Buffer.alloc(cellBytes)

export function digestOf(content: Uint8Array | string): Uint8Array {
  return bytesOfText(sha256Text(content).slice(0, digestBytes))
}

/** XORs the digest at `from` in `source` into the one at `to` in `target`. */
export function mix(target: Uint8Array, to: number, source: Uint8Array, from: number): void {
  for (let index = 0; index < digestBytes; index++) target[to + index]! ^= source[from + index]!
}

export class Tally {
  /** Grows with every change. */
  changes = 0
  /** The number of cells that are not zero. */
  size = 0
  readonly #kinds = new Map<string, KindSums>()
  /** The cells in their encoded form. */
  #cells = Buffer.alloc(0)
  #usedBytes = 0
  readonly #freeSlots: number[] = []

  kinds(): string[] {
    return [...this.#kinds.keys()]
  }

  /** The partitions in which a kind's cell is not zero. */
  partitionsOf(kind: string): IteratorObject<number> {
    return (this.#kinds.get(kind)?.slots ?? noSlots).keys()
  }

  countOf(kind: string, partition: number): number {
    const slot = this.#kinds.get(kind)?.slots.get(partition)
    return slot === undefined ? 0 : this.#cells.readInt32BE(slot + offsets.count)
  }

  totalOf(kind: string): { count: number; sizeBytes: number } {
    const { count = 0, sizeBytes = 0 } = this.#kinds.get(kind) ?? {}
    return { count, sizeBytes }
  }

  /** The digest over all these kinds for each of the partitions, one after the other. */
  digestsOf(kinds: readonly string[], partitions: readonly number[]): Buffer {
    const digests = Buffer.alloc(partitions.length * digestBytes)

    for (const kind of kinds) {
      const slots = this.#kinds.get(kind)?.slots
      if (!slots) continue

      partitions.forEach((partition, index) => {
        const slot = slots.get(partition)
        if (slot !== undefined) mix(digests, index * digestBytes, this.#cells, slot + offsets.digest)
      })
    }

    return digests
  }

  /** Adds or subtracts one row. */
  add({ kind, digest, sizeBytes = 0 }: Share, partition: number, sign: 1 | -1): void {
    scratchCell.fill(0)
    scratchCell.writeUInt16BE(partition)
    scratchCell.writeInt32BE(1, offsets.count)
    scratchCell.writeDoubleBE(sizeBytes, offsets.sizeBytes)
    if (digest) scratchCell.set(digest, offsets.digest)

    this.#addCell(kind, scratchCell, 0, sign)
  }

  addAll(other: Tally, sign: 1 | -1, except?: ReadonlySet<number>): void {
    for (const [kind, { slots }] of other.#kinds) {
      for (const [partition, slot] of slots) {
        if (!except?.has(partition)) this.#addCell(kind, other.#cells, slot, sign)
      }
    }
  }

  /** Small parts whose sum is this tally. */
  encode(): Uint8Array[] {
    const cellAt = (slot: number): Buffer => this.#cells.subarray(slot, slot + cellBytes)

    const runs: [kind: string, cells: Buffer][] = []
    for (const [kind, { slots }] of this.#kinds) {
      for (const chunk of chunksOf(slots.values(), cellsPerPart)) runs.push([kind, Buffer.concat(chunk.map(cellAt))])
    }

    // A run has the cells of one kind. All runs of a small tally share one part; otherwise each run is a part.
    const runsPerPart = this.size <= cellsPerPart ? cellsPerPart : 1
    return Array.from(chunksOf(runs, runsPerPart), (part) => encodeCbor(part))
  }

  /** Adds a part from `encode`, and returns the number of its cells. */
  addEncoded(part: Uint8Array): number {
    let cells = 0

    for (const [kind, bytes] of decodeCbor(part) as [string, Uint8Array][]) {
      const source = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
      for (let at = 0; at < source.length; at += cellBytes) {
        this.#addCell(kind, source, at, 1)
        cells++
      }
    }
    return cells
  }

  /** Adds or subtracts the encoded cell at offset `at` of `source`. A cell that becomes zero is freed. */
  #addCell(kind: string, source: Buffer, at: number, sign: 1 | -1): void {
    const sums = this.#kinds.get(kind) ?? { slots: new Map<number, number>(), count: 0, sizeBytes: 0 }
    const partition = source.readUInt16BE(at)
    const slot = sums.slots.get(partition) ?? this.#allocate(partition)
    const count = sign * source.readInt32BE(at + offsets.count)
    const sizeBytes = sign * source.readDoubleBE(at + offsets.sizeBytes)

    sums.count += count
    sums.sizeBytes += sizeBytes
    this.#addToSlot(slot, count, sizeBytes)
    // XOR is its own inverse, so the sign does not matter for the digest.
    mix(this.#cells, slot + offsets.digest, source, at + offsets.digest)

    if (isZero(this.#cells, slot + offsets.count, slot + cellBytes)) {
      sums.slots.delete(partition)
      this.#freeSlots.push(slot)
      this.size--
    } else {
      sums.slots.set(partition, slot)
    }

    if (sums.slots.size === 0) this.#kinds.delete(kind)
    else this.#kinds.set(kind, sums)
    this.changes++
  }

  #addToSlot(slot: number, count: number, sizeBytes: number): void {
    const cells = this.#cells
    const countAt = slot + offsets.count
    const sizeAt = slot + offsets.sizeBytes
    cells.writeInt32BE(cells.readInt32BE(countAt) + count, countAt)
    cells.writeDoubleBE(cells.readDoubleBE(sizeAt) + sizeBytes, sizeAt)
  }

  /** Returns the offset of a zeroed cell. This may replace `#cells` with a larger buffer. */
  #allocate(partition: number): number {
    let slot = this.#freeSlots.pop()
    if (slot === undefined) {
      slot = this.#usedBytes
      this.#usedBytes += cellBytes
    }
    // `concat` fills the rest of the new buffer with zeros.
    if (this.#usedBytes > this.#cells.length) this.#cells = Buffer.concat([this.#cells], 2 * this.#usedBytes)

    this.#cells.writeUInt16BE(partition, slot)
    this.size++
    return slot
  }
}

function isZero(bytes: Uint8Array, from: number, to: number): boolean {
  for (let at = from; at < to; at++) if (bytes[at] !== 0) return false
  return true
}
