// A table of records with an index by *fingerprint*, a number that is derived from a record's value: the content at
// which a name points, or a pin's label. A lookup thus reads only the records that may match. The index changes in the
// same transaction as the record. It may list too much, so readers check the records.
//
// `sealRow` is empty once the index is complete. Release 0.7.0 *sealed* it at a clean stop with a hash of all records,
// because its predecessors changed records without the index. If the row is missing or the seal does not match, the
// worker builds the index.
//
// Callers must not have two writes of one record in flight.
import { sameBytes } from '../../base/bytes.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { compareByCodePoint } from '../../base/code-points.ts'
import type { StepResult, Worker } from '../../base/worker.ts'
import { partitionOf } from '../../core/keyspace.ts'
import type { Shareable, Table, TableOperation } from '../../core/ports.ts'
import { rowsBelow, slicesOf } from '../../core/rows.ts'
import { decodeSet } from './encoding.ts'
import { fingerprintRow, indexRow, keyOfIndexRow, kinds, partsOfRow, rowOf, sealRow } from './rows.ts'

/** Says under which fingerprint a value of the records below `prefix` is listed, if any. */
export interface Fingerprinter {
  prefix: string
  fingerprintOf(key: string, value: Uint8Array): number | undefined
}

interface IndexDeps {
  table: Table
  clock: Clock
  fingerprinters: readonly Fingerprinter[]
  /** A hash of all records. */
  digest(): Uint8Array
}

/** Also the value of `sealRow` once the index is complete. */
const emptyValue = new Uint8Array(0)

/** The pause between two slices of a build, in which requests are served. */
const buildPauseMs = 1

export class IndexedTable implements Table, Worker {
  readonly name = 'indexing names and labels'
  /** Until this is true, `find` may miss records. */
  isComplete: boolean
  readonly #deps: IndexDeps

  constructor(deps: IndexDeps) {
    this.#deps = deps

    const seal = this.get(sealRow)
    const [anyRecord] = this.range({ ...rowsBelow(indexRow('')), limit: 1 })
    const isSealIntact = seal !== undefined && sameBytes(seal, deps.digest())
    this.isComplete = !anyRecord || this.#isUnsealed || isSealIntact
  }

  get(row: string): Uint8Array | undefined {
    return this.#deps.table.get(row)
  }

  range(bounds: Parameters<Table['range']>[0]): ReturnType<Table['range']> {
    return this.#deps.table.range(bounds)
  }

  async write(operations: TableOperation[], options?: Shareable): Promise<void> {
    const changedRows = new Map<string, Uint8Array | undefined>()
    for (const operation of operations) {
      const [row, value] = 'put' in operation ? [operation.put, operation.value] : [operation.delete, undefined]
      if (isRecordRow(row)) changedRows.set(row, value)
    }

    const keys = new Set(changedRows.keys().map((row) => partsOfRow(row).key))
    const indexChanges = [...keys].flatMap((key) => this.#changesFor(key, changedRows))
    const breaksSeal = keys.size > 0 && this.isComplete && !this.#isUnsealed
    if (breaksSeal) indexChanges.push({ put: sealRow, value: emptyValue })

    await this.#deps.table.write([...operations, ...indexChanges], options)
  }

  /** The keys below `prefix` and after `after` that may have this fingerprint, in order. */
  *find(fingerprint: number, { prefix, after }: { prefix: string; after: string }): Iterable<string> {
    const start = fingerprintRow(fingerprint, '')
    // Appending NUL gives the first key that sorts after `after`.
    const first = compareByCodePoint(after, prefix) < 0 ? prefix : `${after}\0`

    for (const [row] of this.range({ ...rowsBelow(start), from: start + first })) {
      const key = row.slice(start.length)
      if (!key.startsWith(prefix)) return
      yield key
    }
  }

  status(): string {
    return this.isComplete ? 'the index is complete' : 'reading the records of an earlier release'
  }

  /** Builds the index. Records that change meanwhile are indexed by `write`. */
  async step(signal: AbortSignal): Promise<StepResult> {
    const { table, clock, fingerprinters } = this.#deps

    for (const { prefix } of fingerprinters) {
      for (const slice of slicesOf(table, rowsBelow(indexRow(prefix)))) {
        const rows = slice.flatMap(([row]) => [...this.#indexRowsOf(keyOfIndexRow(row))])
        if (rows.length > 0) await table.write(rows.map((row) => ({ put: row, value: emptyValue })))
        await sleep(clock, buildPauseMs, signal)
      }
    }

    await table.write([{ put: sealRow, value: emptyValue }])
    this.isComplete = true
    return { next: 'never' }
  }

  get #isUnsealed(): boolean {
    return this.get(sealRow)?.byteLength === 0
  }

  #changesFor(key: string, changedRows: ReadonlyMap<string, Uint8Array | undefined>): TableOperation[] {
    const before = this.#indexRowsOf(key)
    const after = this.#indexRowsOf(key, changedRows)

    const deletions = Array.from(before.difference(after), (row) => ({ delete: row }))
    const puts = Array.from(after.difference(before), (row) => ({ put: row, value: emptyValue }))
    return [...deletions, ...puts]
  }

  /** The rows of the index for a key's copies as an owner and as a stand-in, once `changedRows` are applied. */
  #indexRowsOf(key: string, changedRows?: ReadonlyMap<string, Uint8Array | undefined>): Set<string> {
    const rows = new Set<string>()
    const fingerprinter = this.#deps.fingerprinters.find(({ prefix }) => key.startsWith(prefix))
    if (!fingerprinter) return rows

    const partition = partitionOf(key)
    for (const kind of [kinds.owned, kinds.stoodIn]) {
      const row = rowOf(kind, partition, key)
      const bytes = changedRows?.has(row) ? changedRows.get(row) : this.get(row)
      if (!bytes) continue

      for (const { write } of decodeSet(key, bytes).siblings) {
        const fingerprint = write.value && fingerprinter.fingerprintOf(key, write.value)
        if (fingerprint !== undefined) rows.add(fingerprintRow(fingerprint, key))
      }
    }
    return rows
  }
}

function isRecordRow(row: string): boolean {
  return row.startsWith(`${kinds.owned}/`) || row.startsWith(`${kinds.stoodIn}/`)
}
