// A durable, ordered table inside the catalog, for the state of another component. Tables share one database and are
// told apart by a prefix, so that opening one costs nothing.
import { copyOf } from '../../base/bytes.ts'
import { limits } from '../../core/limits.ts'
import type {
  Deferrable,
  PreparedRows,
  Shareable,
  Table,
  TableOperation,
  TransactionalTable,
} from '../../core/ports.ts'
import type { Catalog } from './catalog.ts'
import { StoreError } from './errors.ts'
import { storeLimits } from './limits.ts'

export class CatalogTable implements TransactionalTable {
  readonly #catalog: Catalog
  readonly #prefix: string

  constructor(catalog: Catalog, name: string) {
    this.#catalog = catalog
    this.#prefix = `${name}/`
  }

  get(key: string): Uint8Array | undefined {
    return this.#catalog.tables.get(this.#prefix + key)
  }

  *range({ from = '', to, limit }: { from?: string; to?: string; limit?: number }): Generator<[string, Uint8Array]> {
    const bounds = {
      start: this.#prefix + from,
      // '0' follows '/': the end of all keys with this prefix.
      end: to === undefined ? `${this.#prefix.slice(0, -1)}0` : this.#prefix + to,
      ...(limit !== undefined && { limit }),
    }

    for (const { key, value } of this.#catalog.tables.getRange(bounds))
      yield [key.slice(this.#prefix.length), copyOf(value)]
  }

  async write(operations: TableOperation[], { isDeferred, commitWith }: Deferrable & Shareable = {}): Promise<void> {
    const rows = this.prepare(operations)
    if (commitWith) await commitWith(rows)
    else if (isDeferred) await this.#catalog.defer(rows, operations.length)
    else await this.#catalog.changeTables(rows)
  }

  prepare(operations: TableOperation[]): PreparedRows {
    const { tables } = this.#catalog
    // Validate first, because a transaction that throws halfway keeps its earlier changes.
    for (const operation of operations) this.#requireShort('put' in operation ? operation.put : operation.delete)

    return () => {
      for (const operation of operations) {
        if ('put' in operation) void tables.put(this.#prefix + operation.put, operation.value)
        else void tables.remove(this.#prefix + operation.delete)
      }
    }
  }

  #requireShort(key: string): void {
    const sizeBytes = Buffer.byteLength(this.#prefix + key)
    if (sizeBytes > limits.tableKeyBytesMax)
      throw new StoreError(
        'STORE_FAILED',
        `a key of ${sizeBytes} bytes is too long for a table; the limit is ${limits.tableKeyBytesMax}`,
      )
  }
}

export type RowBatch = [row: string, value: Uint8Array][]

export function hasRows(table: Table, bounds: { to?: string } = {}): boolean {
  return [...table.range({ ...bounds, limit: 1 })].length > 0
}

/** The rows of a table whose keys are printable and have no spaces. No transaction stays open between batches. */
export function* rowBatches(table: Table, bounds: { to?: string; limit?: number } = {}): Generator<RowBatch> {
  let from = ''
  for (;;) {
    const batch = [...table.range({ limit: storeLimits.collectBatchBlocks, ...bounds, from })]
    if (batch.length === 0) return

    // '!' sorts before every other character of a key.
    from = `${batch.at(-1)![0]}!`
    yield batch
  }
}

export async function deleteRows(table: Table, batches: Iterable<RowBatch>): Promise<void> {
  for (const batch of batches) await table.write(batch.map(([row]) => ({ delete: row })))
}
