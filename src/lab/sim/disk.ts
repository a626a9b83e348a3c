// The disk of a simulated machine. As with the real catalog, a write is visible once it is committed, and durable once
// it is synced a little later. A crash discards the unsynced writes, except for a random prefix of them. A disk can be
// slow or full, or acknowledge writes before it syncs them.
import { compareByCodePoint, firstAtLeast } from '../../base/code-points.ts'
import type { Random } from '../../base/random.ts'
import type { Table, TableOperation } from '../../core/ports.ts'
import { BlockDisk } from './block-disk.ts'
import type { PeerClock } from './clock.ts'
import { SimError } from './errors.ts'

/** The delay until a write is visible. All writes that arrive meanwhile join the same transaction. */
const commitMs = 0.5
const syncMs = 2

interface PendingWrite {
  table: string
  operations: TableOperation[]
  resolve: () => void
  reject: (reason: Error) => void
}

export interface DiskFaults {
  /** A sync takes this many times longer. */
  slowness: number
  isFull: boolean
  /** Acknowledges writes before they are durable. */
  acknowledgesEarly: boolean
}

/** A machine's durable state, which persists while it is off. */
export class SimulatedDisk {
  readonly faults: DiskFaults = { slowness: 1, isFull: false, acknowledgesEarly: false }
  readonly #random: Random
  /** The synced entries, by table. */
  #durable = new Map<string, Map<string, Uint8Array>>()
  #mounted: MountedDisk | undefined
  #blocks = new BlockDisk()

  constructor(random: Random) {
    this.#random = random
  }

  /** The part of the disk that backs the machine's block store. */
  get blocks(): BlockDisk {
    return this.#blocks
  }

  /** Mounts the synced data for a new run of the program. */
  mount(clock: PeerClock): MountedDisk {
    this.#mounted = new MountedDisk(clock, this.faults, copyOf(this.#durable), (writes) => apply(this.#durable, writes))
    return this.#mounted
  }

  /** Simulates a crash. A random number of the oldest unsynced writes survive, and the rest are lost. */
  crash(): void {
    const unsyncedWrites = this.#mounted?.stop() ?? []
    this.#mounted = undefined
    this.#blocks.memory.losePower(this.#random)
    // A disk that acknowledges early loses its whole cache.
    if (this.faults.acknowledgesEarly) return

    const survivorCount = Math.floor(this.#random.unit() * (unsyncedWrites.length + 1))
    apply(this.#durable, unsyncedWrites.slice(0, survivorCount))
  }

  /**
   * Returns a function that resets the disk to the data that is synced now. Stop the machine's program before calling
   * that function.
   */
  snapshot(): () => void {
    const tables = copyOf(this.#durable)
    const blocks = this.#blocks
    const restoreBlocks = this.#blocks.snapshot()
    return () => {
      this.#durable = copyOf(tables)
      this.#blocks = blocks
      restoreBlocks()
    }
  }

  /** Replaces the disk with an empty one. */
  wipe(): void {
    this.#mounted?.stop()
    this.#mounted = undefined
    this.#durable = new Map()
    this.#blocks = new BlockDisk()
  }
}

/** A disk in a running machine. A write waits in `#queue`, is visible while in `#syncing`, and is then durable. */
export class MountedDisk {
  readonly #clock: PeerClock
  readonly #faults: DiskFaults
  readonly #visibleTables: Map<string, Map<string, Uint8Array>>
  readonly #makeDurable: (writes: PendingWrite[]) => void
  readonly #sortedKeysByTable = new Map<string, string[]>()
  /** Called once, when the store begins its next write. */
  onNextWrite: (() => void) | undefined
  #queue: PendingWrite[] = []
  #syncing: PendingWrite[] = []
  #isStopped = false

  constructor(
    clock: PeerClock,
    faults: DiskFaults,
    visibleTables: Map<string, Map<string, Uint8Array>>,
    makeDurable: (writes: PendingWrite[]) => void,
  ) {
    this.#clock = clock
    this.#faults = faults
    this.#visibleTables = visibleTables
    this.#makeDurable = makeDurable
  }

  table(name: string): Table {
    return {
      get: (key) => this.#visibleTables.get(name)?.get(key)?.slice(),
      range: (bounds) => this.#range(name, bounds),
      write: (operations) => this.#write(name, operations),
    }
  }

  /** Delays one write of the block store as long as a table write takes. Never resolves after a crash. */
  commit(): Promise<void> {
    if (this.#isStopped) return new Promise(() => {})

    const listener = this.onNextWrite
    this.onNextWrite = undefined
    listener?.()

    return new Promise((resolve, reject) =>
      this.#clock.timer(commitMs, () => {
        if (this.#faults.isFull) reject(new Error('no space left on the disk'))
        else this.#clock.timer(syncMs * this.#faults.slowness, resolve)
      }),
    )
  }

  /** Stops all writing. Returns the unsynced writes, oldest first. */
  stop(): PendingWrite[] {
    this.#isStopped = true
    const unsyncedWrites = [...this.#syncing, ...this.#queue]
    this.#syncing = []
    this.#queue = []
    return unsyncedWrites
  }

  *#range(
    table: string,
    { from = '', to, limit = Number.POSITIVE_INFINITY }: { from?: string; to?: string; limit?: number },
  ): Iterable<[string, Uint8Array]> {
    const entries = this.#visibleTables.get(table)
    if (!entries) return

    const keys = this.#sortedKeysByTable.get(table) ?? [...entries.keys()].sort(compareByCodePoint)
    this.#sortedKeysByTable.set(table, keys)

    let yieldedCount = 0
    for (let at = firstAtLeast(keys, from); at < keys.length && yieldedCount < limit; at++) {
      const key = keys[at]!
      if (to !== undefined && compareByCodePoint(key, to) >= 0) return
      const value = entries.get(key)
      if (value === undefined) continue
      yieldedCount++
      yield [key, value.slice()]
    }
  }

  #write(table: string, operations: TableOperation[]): Promise<void> {
    if (this.#isStopped) return new Promise(() => {})

    const copied = operations.map((operation) =>
      'put' in operation ? { put: operation.put, value: operation.value.slice() } : operation,
    )
    return new Promise((resolve, reject) => {
      this.#queue.push({ table, operations: copied, resolve, reject })
      // The first write schedules the commit. During a sync, `#finishSync` commits the queue instead.
      if (this.#queue.length === 1 && this.#syncing.length === 0) this.#clock.timer(commitMs, () => this.#commitQueue())
    })
  }

  #commitQueue(): void {
    const writes = this.#queue
    this.#queue = []
    if (this.#faults.isFull) {
      for (const { reject } of writes) {
        reject(new SimError('STORE_FULL', 'the disk is full; free some space and try again', { retryable: true }))
      }
      return
    }

    for (const { table } of writes) this.#sortedKeysByTable.delete(table)
    apply(this.#visibleTables, writes)

    const syncAfterMs = syncMs * this.#faults.slowness
    if (this.#faults.acknowledgesEarly) {
      for (const { resolve } of writes) resolve()
      this.#clock.timer(syncAfterMs, () => this.#makeDurable(writes))
      return
    }

    this.#syncing = writes
    this.#clock.timer(syncAfterMs, () => this.#finishSync())
  }

  #finishSync(): void {
    const writes = this.#syncing
    this.#syncing = []
    this.#makeDurable(writes)
    for (const { resolve } of writes) resolve()
    if (this.#queue.length > 0) this.#commitQueue()
  }
}

type Tables = Map<string, Map<string, Uint8Array>>

function apply(tables: Tables, writes: PendingWrite[]): void {
  for (const { table, operations } of writes) {
    const entries = tables.get(table) ?? new Map<string, Uint8Array>()
    tables.set(table, entries)
    for (const operation of operations) {
      if ('put' in operation) entries.set(operation.put, operation.value)
      else entries.delete(operation.delete)
    }
  }
}

function copyOf(tables: Tables): Tables {
  return new Map([...tables].map(([name, entries]) => [name, new Map(entries)]))
}
