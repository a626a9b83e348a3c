// The requests of the Pinning Service API that keep a pin of the store, outside a cluster. Each has an empty row
// `CID/REQUEST`. A request and any other pin of its CID never end each other.
import type { CID } from 'multiformats/cid'
import type { TransactionalTable } from '../../core/ports.ts'
import { rowsBelow } from '../../core/rows.ts'
import { hasRows } from './table.ts'

export class PinRequestTags {
  readonly #table: TransactionalTable
  /** False only if the table is known to be empty. A store without requests pays nothing for them. */
  #mayHaveRows: boolean | undefined

  constructor(table: TransactionalTable) {
    this.#table = table
  }

  of(cid: CID): string[] {
    this.#mayHaveRows ??= hasRows(this.#table)
    if (!this.#mayHaveRows) return []

    const prefix = `${cid.toV1()}/`
    return Array.from(this.#table.range(rowsBelow(prefix)), ([row]) => row.slice(prefix.length))
  }

  /** Within a transaction. */
  set(cid: CID, request: string, isKept: boolean): void {
    const row = `${cid.toV1()}/${request}`
    const writeRows = this.#table.prepare([isKept ? { put: row, value: new Uint8Array() } : { delete: row }])

    this.#mayHaveRows = true
    writeRows()
  }
}
