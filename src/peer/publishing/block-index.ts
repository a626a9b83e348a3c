// Records in a table which blocks each public copy consists of. A block is public while one of its copies is published,
// so ending a publication hides all its blocks with one change, and removing its rows can wait.
import type { CID } from 'multiformats/cid'
import { chunksOf } from '../../base/parallel.ts'
import { keyOfBlock, sha256Text } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { Table } from '../../core/ports.ts'
import { rowsUnder } from './copy-table.ts'

/** A block's rows name it by a hash of its key, because the key of an inline block can be too long for a table. */
const nameOf = (key: string): string => sha256Text(key, 'hex').slice(0, 40)

export class PublicBlockIndex {
  /** The size of all copies. A shared block counts only for the copy that had it first. */
  sizeBytes = 0
  readonly #table: Table

  constructor(table: Table) {
    this.#table = table
    for (const [, value] of table.range(rowsUnder('bytes/'))) this.sizeBytes += Number(Buffer.from(value).toString())
  }

  /** The IDs of the copies that have a block. */
  copiesWith(cid: CID): Generator<string> {
    return this.#copiesWith(nameOf(keyOfBlock(cid)))
  }

  /**
   * Adds the blocks of a whole DAG, given as sizes by `keyOfBlock`, in parts. They must be in the same order each time,
   * because a repeated call skips the parts that it finds.
   */
  async add(id: string, sizes: ReadonlyMap<string, number>, signal: AbortSignal): Promise<void> {
    let number = 0

    for (const blocks of chunksOf(sizes, limits.tableBatchMax)) {
      signal.throwIfAborted()
      const part = `${id}/${number++}`
      if (this.#table.get(`bytes/${part}`)) continue

      const named = blocks.map(([key, sizeBytes]) => ({ name: nameOf(key), sizeBytes }))
      const fresh = named.filter(({ name }) => Array.from(this.#copiesWith(name).take(1)).length === 0)
      const freshBytes = fresh.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)

      const rows = [
        ...named.map(({ name }) => ({ put: `block/${name}/${id}`, value: new Uint8Array() })),
        { put: `part/${part}`, value: Buffer.from(named.map(({ name }) => name).join()) },
        { put: `bytes/${part}`, value: Buffer.from(String(freshBytes)) },
      ]
      await this.#table.write(rows)
      this.sizeBytes += freshBytes
    }
  }

  async remove(id: string, signal: AbortSignal): Promise<void> {
    for (const [row, value] of [...this.#table.range(rowsUnder(`bytes/${id}/`))]) {
      signal.throwIfAborted()
      const partRow = row.replace('bytes/', 'part/')
      const names = Buffer.from(this.#table.get(partRow)!).toString().split(',')

      const rows = [...names.map((name) => `block/${name}/${id}`), partRow, row].map((key) => ({ delete: key }))
      await this.#table.write(rows)
      this.sizeBytes -= Number(Buffer.from(value).toString())
    }
  }

  *#copiesWith(name: string): Generator<string> {
    const prefix = `block/${name}/`
    for (const [row] of this.#table.range(rowsUnder(prefix))) yield row.slice(prefix.length)
  }
}
