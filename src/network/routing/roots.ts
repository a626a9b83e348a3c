// The durable table of the root CIDs that this peer announces to the DHT. Only their counts and the latest additions are
// kept in memory. A root's *position* is its place in the DHT's keyspace, and a *region* is a range of positions with a
// common prefix. root-rows.ts describes the rows.
//
// Changes are serialized, since each reads the result of the previous one.
import { decode } from '@ipld/dag-cbor'
import { Turns } from '../../base/turns.ts'
import type { Deferrable, Table, TableOperation } from '../../core/ports.ts'
import { hexOf, hexRange, type Prefix } from './keyspace.ts'
import { routingTimes } from './limits.ts'
import {
  acceptedRow,
  dropRoot,
  dueRowsBetween,
  heldRow,
  hexTime,
  positionInRootRow,
  putHolders,
  putRoot,
  rootOf,
  rootRow,
  rootRowsAfter,
  timeIn,
  timeInDueRow,
} from './root-rows.ts'
import type { Root } from './sweep.ts'

const countsRow = 'counts'

/** Roots that are added in one write. `done` resolves to whether any of them was new. */
interface Batch {
  roots: Root[]
  done: Promise<boolean>
}

export class Roots {
  /** Counts the finished calls of `update`, so that follower.ts can tell whether anything was announced meanwhile. */
  updates = 0
  readonly #table: Table
  #total: number
  #waiting: number
  readonly #turns = new Turns()
  /** The batch of roots that the next write adds. More can be appended until it starts or another change is queued. */
  #openBatch: Batch | undefined
  /** The roots that `gather` has taken, by their rows. */
  readonly #gathered = new Map<string, Root>()

  readonly #keepsHolders: boolean

  constructor(table: Table, { keepsHolders = false } = {}) {
    this.#keepsHolders = keepsHolders
    this.#table = table

    const counts = table.get(countsRow)
    const { total, waiting } = counts ? JSON.parse(Buffer.from(counts).toString()) : { total: 0, waiting: 0 }
    this.#total = total
    this.#waiting = waiting
  }

  get total(): number {
    return this.#total + this.#gathered.size
  }

  /** Roots that were never announced, or whose last announcement reached too few servers. */
  get waiting(): number {
    return this.#waiting + this.#gathered.size
  }

  /**
   * Adds a root unless it is known. Returns whether any root in the same batch was new. Roots with the same due time
   * are read together, so the caller should round `dueMs`.
   */
  add(key: Uint8Array, position: Uint8Array, dueMs: number): Promise<boolean> {
    const batch = this.#openBatch ?? this.#startBatch()
    batch.roots.push({ key, position, dueMs, attempt: 1 })
    return batch.done
  }

  /** Like `add`, but the root only counts in the totals until `addGathered`, so that many share the pages of a commit. */
  gather(key: Uint8Array, position: Uint8Array, dueMs: number): void {
    const row = rootRow(position)
    if (!this.#table.get(row)) this.#gathered.set(row, { key, position, dueMs, attempt: 1 })
  }

  async addGathered(): Promise<void> {
    const roots = [...this.#gathered.values()]
    this.#gathered.clear()
    await Promise.all(roots.map(({ key, position, dueMs }) => this.add(key, position, dueMs)))
  }

  /** The positions must be distinct. */
  remove(positions: readonly Uint8Array[], options?: Deferrable): Promise<void> {
    for (const position of positions) this.#gathered.delete(rootRow(position))

    return this.#inTurn(async () => {
      const storedRoots = positions.flatMap((position) => this.find(position) ?? [])
      if (storedRoots.length === 0) return

      const operations = storedRoots.flatMap((root) => [
        ...dropRoot(root),
        { delete: heldRow(root.position) },
        { delete: acceptedRow(root.position) },
      ])
      const counts = { total: -storedRoots.length, waiting: -storedRoots.filter(isWaiting).length }
      await this.#write(operations, counts, options)
    })
  }

  /** When a server last accepted the root's record, if one has. */
  acceptedMs(position: Uint8Array): number | undefined {
    const root = this.find(position)
    if (!root) return undefined

    const acceptedMs = timeIn(this.#table.get(acceptedRow(position)))
    if (acceptedMs !== undefined) return acceptedMs

    // Releases before 0.7.0 stored no such time. A successful announcement is due again within one cycle.
    const hasHolders = this.#table.get(heldRow(position)) !== undefined
    return hasHolders && !isWaiting(root) ? root.dueMs - routingTimes.announceEveryMs : undefined
  }

  /** Stores the results of announcing these roots. Roots that were removed meanwhile stay removed. */
  update(roots: Root[]): Promise<void> {
    return this.#inTurn(async () => {
      const operations: TableOperation[] = []
      let waitingChange = 0
      for (const root of roots) {
        const storedRoot = this.find(root.position)
        if (!storedRoot) continue

        operations.push(...dropRoot(storedRoot), ...putRoot(root))
        if (this.#keepsHolders) operations.push(...putHolders(root))
        if (isWaiting(storedRoot)) waitingChange--
        if (isWaiting(root)) waitingChange++
      }

      await this.#write(operations, { total: 0, waiting: waitingChange })
      this.updates++
    })
  }

  /** Stores which servers have these roots, without changing their due times. */
  noteHolders(roots: Root[]): Promise<void> {
    return this.#inTurn(() => {
      const present = roots.filter(({ position }) => this.find(position))
      return this.#table.write(present.flatMap(putHolders))
    })
  }

  /** Up to `limit` roots of a region that follow `position`, each with the DHT servers that have it (`holders`). */
  after(position: Uint8Array | undefined, prefix: Prefix, limit: number): Root[] {
    const rows = [...this.#table.range({ ...rootRowsAfter(position, prefix), limit })]

    const roots: Root[] = []
    for (const [row] of rows) {
      const root = this.find(positionInRootRow(row))
      if (!root) continue
      const held = this.#table.get(heldRow(root.position))
      roots.push({ ...root, holders: held && decode<number[]>(held) })
    }
    return roots
  }

  /** The root that has been due for longest. */
  firstDue(nowMs: number): Root | undefined {
    for (const dueMs of this.#dueTimes(nowMs)) {
      const [root] = this.#dueAt(dueMs, '', 1)
      if (root) return root
    }
    return undefined
  }

  /** The roots of a region that are due, those due for longest first. */
  dueWithin(prefix: Prefix, nowMs: number, most: number): Root[] {
    const roots: Root[] = []
    for (const dueMs of this.#dueTimes(nowMs)) {
      roots.push(...this.#dueAt(dueMs, prefix, most - roots.length))
      if (roots.length >= most) break
    }
    return roots
  }

  /** The earliest due time after `nowMs`, if any. */
  nextDueMs(nowMs: number): number | undefined {
    return this.#firstTime(nowMs + 1, Number.POSITIVE_INFINITY)
  }

  /** Yields the due times that have passed, and those over a cycle ahead, which mean that the clock was set back. */
  *#dueTimes(nowMs: number): Generator<number> {
    const spans = [
      { from: 0, to: nowMs + 1 },
      { from: nowMs + routingTimes.announceEveryMs + 1, to: Number.POSITIVE_INFINITY },
    ]
    for (const { from, to } of spans) {
      let dueMs = this.#firstTime(from, to)
      while (dueMs !== undefined) {
        yield dueMs
        dueMs = this.#firstTime(dueMs + 1, to)
      }
    }
  }

  /** The earliest due time in a span, if any. */
  #firstTime(from: number, to: number): number | undefined {
    const [first] = this.#table.range({ ...dueRowsBetween(from, to), limit: 1 })
    if (!first) return undefined

    const [row] = first
    return timeInDueRow(row)
  }

  *#dueAt(dueMs: number, prefix: Prefix, limit: number): Generator<Root> {
    const { from, to } = hexRange(prefix)
    const time = `due/${hexTime(dueMs)}/`
    for (const [row, value] of this.#table.range({ from: time + from, to: time + to, limit }))
      yield rootOf(dueMs, row.slice(time.length), value)
  }

  find(position: Uint8Array): Root | undefined {
    const dueTimeBytes = this.#table.get(rootRow(position))
    if (!dueTimeBytes) return undefined

    const hexDueTime = Buffer.from(dueTimeBytes).toString()
    const value = this.#table.get(`due/${hexDueTime}/${hexOf(position)}`)
    return value && rootOf(Number.parseInt(hexDueTime, 16), hexOf(position), value)
  }

  #startBatch(): Batch {
    const roots: Root[] = []
    const done = this.#inTurn(async () => {
      // The write starts now, so close the batch.
      if (this.#openBatch?.roots === roots) this.#openBatch = undefined

      const newRoots = this.#notYetStored(roots)
      if (newRoots.length === 0) return false

      const counts = { total: newRoots.length, waiting: newRoots.length }
      await this.#write(newRoots.flatMap(putRoot), counts, { isDeferred: true })
      return true
    })

    // This must follow `#inTurn`, which closes whichever batch is open.
    this.#openBatch = { roots, done }
    return this.#openBatch
  }

  /** The roots that the table lacks, each position only once. */
  #notYetStored(roots: Root[]): Root[] {
    const byRow = new Map<string, Root>()
    for (const root of roots) {
      const row = rootRow(root.position)
      if (!this.#table.get(row)) byRow.set(row, root)
    }
    return [...byRow.values()]
  }

  async #write(
    operations: TableOperation[],
    changed: { total: number; waiting: number },
    options?: Deferrable,
  ): Promise<void> {
    const total = this.#total + changed.total
    const waiting = this.#waiting + changed.waiting
    const counts = Buffer.from(JSON.stringify({ total, waiting }))
    await this.#table.write([...operations, { put: countsRow, value: counts }], options)

    this.#total = total
    this.#waiting = waiting
  }

  /** Queues a change and closes the current batch of additions, so that later additions are applied after it. */
  #inTurn<T>(change: () => Promise<T>): Promise<T> {
    this.#openBatch = undefined
    return this.#turns.run(change)
  }
}

/** `attempt` is 0 only if the last announcement succeeded. */
function isWaiting({ attempt }: Root): boolean {
  return attempt > 0
}
