// Records in a table which blocks each public copy consists of. A block is public while one of its copies is published,
// so ending a publication hides all its blocks with one change, and removing its rows can wait.
import type { CID } from 'multiformats/cid'
import { chunksOf } from '../../../base/parallel.ts'
import { keyOfBlock, sha256Text } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { Table } from '../../../core/ports.ts'
import { rowsUnder } from './copy-table.ts'

/** A block's rows name it by a hash of its key, because the key of an inline block can be too long for a table. */
const nameOf = (key: string): string => sha256Text(key, 'hex').slice(0, 40)

export class PublicBlockIndex {
  readonly #table: Table

  constructor(table: Table) {
    this.#table = table
  }

  /** The IDs of the copies that have a block. */
  *copiesWith(cid: CID): Generator<string> {
    const prefix = `block/${nameOf(keyOfBlock(cid))}/`
    for (const [row] of this.#table.range(rowsUnder(prefix))) yield row.slice(prefix.length)
  }

  /**
   * Adds the blocks of a whole DAG, given by `keyOfBlock`, in parts. They must be in the same order each time,
   * because a repeated call skips the parts that it finds.
   */
  async add(id: string, keys: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    let number = 0

    for (const blocks of chunksOf(keys, limits.tableBatchMax)) {
      signal.throwIfAborted()
      const part = `${id}/${number++}`
      if (this.#table.get(`part/${part}`)) continue

      const names = blocks.map(nameOf)
      const rows = [
        ...names.map((name) => ({ put: `block/${name}/${id}`, value: new Uint8Array() })),
        { put: `part/${part}`, value: Buffer.from(names.join()) },
      ]
      await this.#table.write(rows)
    }
  }

  async remove(id: string, signal: AbortSignal): Promise<void> {
    for (const [row, value] of [...this.#table.range(rowsUnder(`part/${id}/`))]) {
      signal.throwIfAborted()
      const names = Buffer.from(value).toString().split(',')
      // 0.7.0 also stored the size of each part.
      const sizeRow = row.replace('part/', 'bytes/')

      const rows = [...names.map((name) => `block/${name}/${id}`), row, sizeRow].map((key) => ({ delete: key }))
      await this.#table.write(rows)
    }
  }
}
