// Lets a component work on the local replica without keeping all of its records in memory: it has the summary of their
// facts (`RecordFacts`), and reads single records or partitions on demand.
import { rowsBelow } from '../../core/rows.ts'
import type { SummarizedTable } from '../../core/summary/summarized-table.ts'
import type { Tally } from '../../core/summary/tally.ts'
import type { Replica } from './replica.ts'
import { foundOf } from './results.ts'
import { kinds, partsOfRow, rowOf } from './rows.ts'
import type { Found } from './types.ts'
import { emptySet } from './version.ts'

export class StoredRecords {
  readonly tally: Tally
  readonly #table: SummarizedTable
  readonly #replica: Replica

  constructor(table: SummarizedTable, replica: Replica) {
    this.tally = table.tally
    this.#table = table
    this.#replica = replica
  }

  get isIndexed(): boolean {
    return this.#table.isStored
  }

  peek(key: string): Found {
    return foundOf(key, this.#replica.read(key)?.set ?? emptySet)
  }

  keysIn(partition: number, prefix: string): string[] {
    const rows = this.#table.range(rowsBelow(rowOf(kinds.owned, partition, prefix)))
    return Array.from(rows, ([row]) => partsOfRow(row).key)
  }

  *due(fromMs: number): Generator<{ key: string; dueMs: number }> {
    for (const { row, dueMs } of this.#table.due(fromMs)) yield { key: partsOfRow(row).key, dueMs }
  }

  stoodInKeys(): string[] {
    return this.#replica.stoodInKeys()
  }

  isStandInFor(key: string): boolean {
    return this.#replica.isStandInFor(key)
  }
}
