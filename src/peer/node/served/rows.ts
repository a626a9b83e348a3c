// A table whose changes apply at once, even on a full disk, and become durable together with the next `flush`. A row
// that has returned to its stored value by then is not written, so a version that replaces another costs only the
// rows of what differs.
import type { CID } from 'multiformats/cid'
import { Turns } from '../../../base/turns.ts'
import { sha256 } from '../../../core/block.ts'
import type { Table, TableOperation } from '../../../core/ports.ts'
import { slicesOf } from '../../../core/rows.ts'

/** Enough for a multihash of SHA-512. That of an inline block can be too long for a key. */
const plainKeyBytesMax = 80

/** Equal for all CIDs of a block. */
export function rowOfBlock({ multihash: { bytes } }: CID): string {
  return Buffer.from(bytes.byteLength <= plainKeyBytesMax ? bytes : sha256(bytes)).toString('base64url')
}

/** It includes the codec, because the same bytes have links only as a node. */
export const rowOfNode = (cid: CID): string => `${rowOfBlock(cid)}/${cid.code}`

export class BufferedRows {
  readonly #table: Table
  /** Undefined stands for a removal. */
  readonly #changes = new Map<string, Uint8Array | undefined>()
  readonly #flushes = new Turns()

  constructor(table: Table) {
    this.#table = table
  }

  get changeCount(): number {
    return this.#changes.size
  }

  get(row: string): Uint8Array | undefined {
    return this.#changes.has(row) ? this.#changes.get(row) : this.#table.get(row)
  }

  set(row: string, value: Uint8Array | undefined): void {
    this.#changes.set(row, value)
  }

  /** Like `set`, but the row is durable with the store's next commit at the latest, without the other changes. */
  setAhead(row: string, value: Uint8Array): Promise<void> {
    this.set(row, value)
    return this.#table.write([{ put: row, value }], { isDeferred: true })
  }

  /** In no particular order. Rows may change during the iteration. */
  *below(prefix: string): Generator<[row: string, value: Uint8Array]> {
    const changed = new Set(this.#changes.keys().filter((row) => row.startsWith(prefix)))
    // A tilde sorts after every character of a row.
    const stored = slicesOf(this.#table, { from: prefix, to: `${prefix}~` }).flatMap((slice) =>
      slice.map(([row]) => row),
    )

    for (const rows of [changed, stored.filter((row) => !changed.has(row))]) {
      for (const row of rows) {
        const value = this.get(row)
        if (value) yield [row, value]
      }
    }
  }

  /** Writes all changes in one transaction. `prepare` runs just before they are taken. */
  flush(prepare: () => void = () => {}): Promise<void> {
    return this.#flushes.run(async () => {
      prepare()
      const changes = [...this.#changes]
      const operations = changes.flatMap(([row, value]) => this.#operationFor(row, value) ?? [])
      if (operations.length > 0) await this.#table.write(operations)

      for (const [row, value] of changes) if (this.#changes.get(row) === value) this.#changes.delete(row)
    })
  }

  #operationFor(row: string, value: Uint8Array | undefined): TableOperation | undefined {
    const stored = this.#table.get(row)
    if (!value) return stored && { delete: row }

    return stored && Buffer.compare(stored, value) === 0 ? undefined : { put: row, value }
  }
}
