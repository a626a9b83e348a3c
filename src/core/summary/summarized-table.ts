// A table that keeps a tally (tally.ts) of some of its rows, and an index of those that are due at some time, so that
// nobody has to read them all. A small table is counted when it is opened. A large one has a *stored* summary: each
// write also appends its difference to the tally and updates the index, in the same transaction. The worker merges
// those differences, and recounts the rows from time to time.
//
// The rows are divided into numbered *partitions*, and a tally has one *cell* of sums for each partition and kind of
// row. summary-rows.ts describes how the summary is stored: as a *head*, *parts* of the tally, and index *entries*.
//
// Callers must not have two writes of one row in flight.
import { decode, encode } from '@ipld/dag-cbor'
import { type Clock, sleep } from '../../base/clock.ts'
import { logged } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import { type StepResult, WakeableWorker, whileActive } from '../../base/worker.ts'
import { limits } from '../limits.ts'
import type { Deferrable, Shareable, Table, TableOperation } from '../ports.ts'
import { rowsBelow, slicesOf } from '../rows.ts'
import { times } from '../times.ts'
import { counted } from '../units.ts'
import { type Change, changeOf, isSame, tallyRow } from './change.ts'
import {
  duePrefix,
  emptyValue,
  headRow,
  numberOfPart,
  partPrefix,
  partRow,
  rowOfDue,
  timeOfDue,
  toSortableHex,
} from './summary-rows.ts'
import { type Share, Tally } from './tally.ts'

export interface RowFacts {
  /** What the row adds to the tally. */
  shares: Share[]
  /** The time under which the index lists the row. */
  dueMs?: number | undefined
}

/** A release that changes the results of `describe` must also change `headRow`. */
export interface SummaryRules {
  /** What the rows are, for the worker's name. */
  subject: string
  prefixes: readonly string[]
  partitionOf(row: string): number
  describe(row: string, value: Uint8Array): RowFacts
  /** The number of rows from which the summary is stored. */
  storedFrom?: number | undefined
}

interface SummaryDeps {
  table: Table
  clock: Clock
  log: Log
}

/** The operation that stores one part. */
interface PartRow {
  put: string
  value: Uint8Array
}

/** Include this in a write that changes summarized rows in another way. The next opening then counts them. */
export const discardSummary: TableOperation = { delete: headRow }

export class SummarizedTable extends WakeableWorker implements Table {
  readonly name: string
  readonly tally = new Tally()
  /** True if the index is complete, and the next opening will not read the rows. */
  isStored = false
  readonly #deps: SummaryDeps
  readonly #rules: SummaryRules
  /** The numbers of the durable parts that `tally` includes, and how many cells (counters of a tally) they have. */
  #parts = { numbers: [] as number[], cells: 0 }
  #nextPart = 0
  /** True from the moment that storing the summary begins, while `isStored` is set only when that has finished. */
  #appendsDifferences = false
  /** The number of rows, until the summary is stored. */
  #rowCount = 0
  #recountedMs = 0
  readonly #inFlight = new Map<Change, Promise<void>>()
  /** During a recount, the partitions that have changed, and whose count therefore proves nothing. */
  #changedPartitions: Set<number> | undefined

  private constructor(deps: SummaryDeps, rules: SummaryRules) {
    super()
    this.name = `summarizing ${rules.subject}`
    this.#deps = deps
    this.#rules = rules
  }

  static async open(deps: SummaryDeps, rules: SummaryRules): Promise<SummarizedTable> {
    const opened = new SummarizedTable(deps, rules)
    opened.#load()

    // On a full disk the table works without a stored summary, and the worker tries again.
    if (opened.#isWorthStoring)
      await opened.#storeSummary().catch(logged(deps.log, `store the summary of ${rules.subject}`))
    return opened
  }

  get(key: string): Uint8Array | undefined {
    return this.#deps.table.get(key)
  }

  range(bounds: Parameters<Table['range']>[0]): ReturnType<Table['range']> {
    return this.#deps.table.range(bounds)
  }

  write(operations: TableOperation[], options?: Deferrable & Shareable): Promise<void> {
    return this.writeWith(operations, (all) => this.#deps.table.write(all, options))
  }

  /** Like `write`, for a transaction that has other changes too. `commit` must apply `all` to the underlying table. */
  writeWith(operations: TableOperation[], commit: (all: TableOperation[]) => Promise<unknown>): Promise<void> {
    const change = changeOf(this.#rules, this, operations)
    const changesSummary = change.witness !== undefined
    if (!changesSummary) return commit(operations) as Promise<void>

    for (const partition of change.partitions) this.#changedPartitions?.add(partition)
    const written = this.#commitWithSummary(operations, change, commit)
    this.#inFlight.set(change, written)
    return written.finally(() => this.#inFlight.delete(change))
  }

  /** The indexed rows in the order of their times, from `fromMs` on. A caller must expect rows that are gone. */
  *due(fromMs = 0): Generator<{ row: string; dueMs: number }> {
    const bounds = { ...rowsBelow(duePrefix), from: duePrefix + toSortableHex(fromMs) }

    for (const slice of slicesOf(this, bounds)) {
      for (const [entry] of slice) yield { row: rowOfDue(entry), dueMs: timeOfDue(entry) }
    }
  }

  status(): string {
    return this.isStored
      ? `stored as ${counted(this.#parts.numbers.length, 'part')}`
      : 'few enough to count at each start'
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { clock } = this.#deps
    if (this.#isWorthStoring) await this.#storeSummary(signal)
    if (!this.isStored) return whileActive(times.recountEveryMs)

    const isRecountDue = Math.abs(clock.nowMs() - this.#recountedMs) >= times.recountEveryMs
    if (isRecountDue) await this.#recount(() => sleep(clock, times.recountPauseMs, signal))
    if (isRecountDue || this.#isWorthMerging) await this.#merge()
    return whileActive(times.batchEveryMs)
  }

  get #isWorthStoring(): boolean {
    return !this.isStored && this.#rowCount >= (this.#rules.storedFrom ?? limits.rowsInMemoryMax)
  }

  /** A merge rewrites every cell, so it waits until the differences are a good part of them. */
  get #isWorthMerging(): boolean {
    if (!this.isStored) return false

    return this.#surplusCells > this.tally.size / 2 + limits.rowsInMemoryMax
  }

  /** The cells that a merge would save. Several parts may have the same cell, while the tally has each only once. */
  get #surplusCells(): number {
    return this.#parts.cells - this.tally.size
  }

  #load(): void {
    const head = this.get(headRow)
    this.isStored = head !== undefined
    this.#appendsDifferences = this.isStored
    this.#recountedMs = head ? Number(decode(head)) : 0

    // Without the head, the parts are left over from an interrupted attempt. The next merge deletes them.
    for (const [row, part] of this.range(rowsBelow(partPrefix))) {
      this.#parts.numbers.push(numberOfPart(row))
      this.#nextPart = numberOfPart(row) + 1
      if (head) this.#parts.cells += this.tally.addEncoded(part)
    }
    if (head) return

    for (const prefix of this.#rules.prefixes) {
      for (const [row, value] of this.range(rowsBelow(prefix))) {
        tallyRow(this.#rules, this.tally, row, value, 1)
        this.#rowCount++
      }
    }
  }

  /** Commits the caller's operations in one transaction with the rows that keep the stored summary up to date. */
  async #commitWithSummary(
    operations: TableOperation[],
    change: Change,
    commit: (all: TableOperation[]) => Promise<unknown>,
  ): Promise<void> {
    const { difference, witness } = change
    const parts = this.#appendsDifferences ? this.#partsOf(difference) : []
    try {
      const summaryRows = this.#appendsDifferences ? [...parts, ...change.index] : []
      await commit([...operations, ...summaryRows])
    } catch (error) {
      // A write can fail after its commit, for example in the final flush.
      const isCommitted = witness !== undefined && isSame(this.get(witness.row), witness.value)
      if (isCommitted) this.#applyInMemory(change, parts)
      throw error
    }
    this.#applyInMemory(change, parts)
  }

  /** Brings the tally up to date with a committed write. `parts` are the rows in which it has stored its difference. */
  #applyInMemory({ difference, added }: Change, parts: readonly PartRow[]): void {
    this.tally.addAll(difference, 1)
    this.#rowCount += added

    for (const { put } of parts) this.#parts.numbers.push(numberOfPart(put))
    if (parts.length > 0) this.#parts.cells += difference.size

    if (this.#isWorthStoring || this.#isWorthMerging) this.wake()
  }

  /** Encodes a tally as new parts, with the next unused numbers. */
  #partsOf(tally: Tally): PartRow[] {
    return tally.encode().map((value) => ({ put: partRow(this.#nextPart++), value }))
  }

  async #storeSummary(signal?: AbortSignal): Promise<void> {
    // Writes that began earlier carry neither their differences nor their entries in the index.
    this.#appendsDifferences = true
    await Promise.allSettled(this.#inFlight.values())

    await this.#recount(async () => signal?.throwIfAborted())
    await this.#merge()
    this.isStored = true
  }

  /** Replaces the parts with their sum. The parts of writes in flight stay, since `tally` lacks them. */
  async #merge(): Promise<void> {
    const oldPartRows = this.#parts.numbers.map(partRow)
    const removedCells = this.#surplusCells
    const parts = this.#partsOf(this.tally)
    const head = { put: headRow, value: encode(this.#recountedMs) }

    // List the new parts first: if the write fails after its commit, the next merge must delete them.
    for (const { put } of parts) this.#parts.numbers.push(numberOfPart(put))
    await this.#deps.table.write([...oldPartRows.map((row) => ({ delete: row })), ...parts, head])

    // Writes may have appended parts meanwhile, so remove only the merged ones.
    this.#parts = { numbers: this.#parts.numbers.slice(oldPartRows.length), cells: this.#parts.cells - removedCells }
  }

  /** Corrects the tally in memory, and the index. A merge must follow. */
  async #recount(pause: () => Promise<void>): Promise<void> {
    const { clock, log } = this.#deps
    const changedPartitions = new Set(this.#inFlight.keys().flatMap(({ partitions }) => partitions))
    const recounted = new Tally()

    this.#changedPartitions = changedPartitions
    try {
      await this.#tallyAllRows(recounted, pause)
    } finally {
      this.#changedPartitions = undefined
    }

    // The correction is the recount minus the tally. It leaves out the partitions that were written meanwhile.
    const except = changedPartitions
    const correction = new Tally()
    correction.addAll(recounted, 1, except)
    correction.addAll(this.tally, -1, except)
    this.tally.addAll(correction, 1)
    if (correction.size > 0) log.warn(`the summary of ${this.#rules.subject} was wrong, and has been corrected`)

    await this.#dropStaleEntries(pause)
    this.#recountedMs = Math.max(0, Math.round(clock.nowMs()))
  }

  /** Adds every summarized row to `tally`, and writes the entries that the index lacks. */
  async #tallyAllRows(tally: Tally, pause: () => Promise<void>): Promise<void> {
    const { table } = this.#deps

    for (const prefix of this.#rules.prefixes) {
      for (const slice of slicesOf(table, rowsBelow(prefix))) {
        const entries = slice.map(([row, value]) => tallyRow(this.#rules, tally, row, value, 1))
        const missing = entries.filter((entry) => entry !== undefined).filter((entry) => !table.get(entry))
        if (missing.length > 0) await table.write(missing.map((entry) => ({ put: entry, value: emptyValue })))
        await pause()
      }
    }
  }

  async #dropStaleEntries(pause: () => Promise<void>): Promise<void> {
    const isStale = (entry: string): boolean => {
      // A write in flight may be about to make the entry current.
      const putsEntry = (operation: TableOperation) => 'put' in operation && operation.put === entry
      if (this.#inFlight.keys().some(({ index }) => index.some(putsEntry))) return false

      // The tally is discarded: only the row's current entry is needed.
      const row = rowOfDue(entry)
      return tallyRow(this.#rules, new Tally(), row, this.get(row), 1) !== entry
    }

    for (const slice of slicesOf(this, rowsBelow(duePrefix))) {
      const stale = slice.map(([entry]) => entry).filter(isStale)
      if (stale.length > 0) await this.#deps.table.write(stale.map((entry) => ({ delete: entry })))
      await pause()
    }
  }
}
