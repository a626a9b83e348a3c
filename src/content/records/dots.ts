// Issues this store's dots. A *dot* identifies one write, and consists of an ID and a count. Counts are reserved in
// ranges, and a range is durable before its first count is used. After a crash, counting resumes past the range, so no
// count is issued twice.
//
// A dot implies that its writer has seen the lower counts of the same ID. If this store loses a write that other peers
// have already received, and then goes on under the same ID, a merge drops that write as replaced. To avoid that, the
// ID has three parts, `STORE~GENERATION.RUN`:
// - STORE is random, and is created with the table.
// - GENERATION grows after a crash, a failed commit or the hand-off of a partition. It is left out while it is 0.
// - RUN is random for each run of the peer, because a rolled-back table looks like one that was closed cleanly.
//
// dot-runs.ts chooses the last part.
import type { Clock } from '../../base/clock.ts'
import { handledElsewhere } from '../../base/failures.ts'
import type { Random } from '../../base/random.ts'
import { SleepWatch } from '../../base/sleep.ts'
import type { Table } from '../../core/ports.ts'
import { count, flag, message, row, type TypeOf } from '../../core/shapes.ts'
import { hasRoom, type Run, withRun } from './dot-runs.ts'
import { storeId } from './encoding.ts'
import { invalid, RecordsError } from './errors.ts'
import { recordLimits, runLimits } from './limits.ts'
import { countRow, generationRow, generationRows, partitionOfGenerationRow, storeRow } from './rows.ts'
import type { Rules } from './rules.ts'
import type { Dot, SiblingSet, StoreId } from './version.ts'

const storeIdBytes = 8

const counterShape = row('count of dots', {
  reserved: count('count of dots'),
  losses: count('count of dots'),
  /** True after a clean shutdown; false while reserved counts may still be issued. */
  isClean: flag,
})
type Counter = TypeOf<typeof counterShape>
const newCounter: Counter = { reserved: 0, losses: 0, isClean: true }

const storeRows = message(storeId, { refuse: invalid })
const countRows = message(counterShape, { refuse: invalid })
const generations = message(count('generation'), { refuse: invalid })

export interface DotsDeps {
  table: Table
  random: Random
  rules: Rules
  clock: Clock
}

export class Dots {
  readonly store: StoreId
  readonly #deps: DotsDeps
  readonly #generations = new Map<number, number>()
  /** The last count issued. */
  #lastCount: number
  /** The last count reserved. */
  #reservedCount: number
  #reserving: Promise<void> | undefined
  /** The number of crashes and failed commits that may have lost a write that was already sent to other peers. */
  #losses: number
  /** `#losses` as it is on disk. */
  #storedLosses: number
  #isClosed = false
  /** A jump of the clock starts a new run, because the machine may have been restored from a VM snapshot. */
  readonly #clockJumps: SleepWatch
  #run: Run | undefined

  private constructor(deps: DotsDeps, store: StoreId, { reserved, losses, isClean }: Counter) {
    this.store = store
    this.#deps = deps
    this.#clockJumps = new SleepWatch(deps.clock, runLimits.jumpMs)
    this.#lastCount = reserved
    this.#reservedCount = reserved
    this.#losses = isClean ? losses : losses + 1
    this.#storedLosses = losses
    for (const [key, value] of deps.table.range(generationRows))
      this.#generations.set(partitionOfGenerationRow(key), generations.decode(value))
  }

  static async open(deps: DotsDeps): Promise<Dots> {
    const storedId = deps.table.get(storeRow)
    const storedCounter = deps.table.get(countRow)
    if (storedId) {
      const counter = storedCounter ? countRows.decode(storedCounter) : newCounter
      return new Dots(deps, storeRows.decode(storedId), counter)
    }

    const store = Buffer.from(deps.random.bytes(storeIdBytes)).toString('base64url')
    await deps.table.write([{ put: storeRow, value: storeRows.encode(store) }])
    return new Dots(deps, store, newCounter)
  }

  /** A new dot for a write on top of `set`. Throws RING_CHANGED once closed, and the table's write errors. */
  async next(partition: number, set: SiblingSet): Promise<Dot> {
    this.#requireOpen()
    const run = this.#currentRun()
    this.#skipAheadBeforeReuse(run, partition, set)

    // Wait until a count is reserved, and every loss is on disk.
    while (this.#lastCount >= this.#reservedCount || this.#storedLosses !== this.#losses) {
      await this.#reserve()
      this.#requireOpen()
    }

    // Reserve the next range early. If that fails, the write that needs the range tries again and reports the error.
    const isRunningLow = this.#reservedCount - this.#lastCount < recordLimits.dotsReserved / 2
    if (isRunningLow) this.#reserve().catch(handledElsewhere)

    const dot = this.#nextDotWithoutRun(partition, set)
    this.#lastCount++
    return withRun(dot, run, set.seen)
  }

  /** Before a run first reuses an earlier run's ID, moves past every count that a rolled-back run can have issued. */
  #skipAheadBeforeReuse(run: Run, partition: number, set: SiblingSet): void {
    if (run.hasSkipped) return

    const { store: generationId } = this.#nextDotWithoutRun(partition, set)
    const mayReuseId = !hasRoom(set.seen, generationId)
    if (!mayReuseId) return

    run.hasSkipped = true
    this.#lastCount = Math.max(this.#lastCount, Math.round(this.#deps.clock.nowMs()))
  }

  /** The next count with the ID `STORE~GENERATION`. This does not use up the count. */
  #nextDotWithoutRun(partition: number, set: SiblingSet): Dot {
    // Both terms only grow, so an increase in either gives a generation that this partition has not used.
    const generation = (this.#generations.get(partition) ?? 0) + this.#losses
    return this.#deps.rules.nextDot({ store: this.store, generation, lastCount: this.#lastCount, set })
  }

  #currentRun(): Run {
    const { random } = this.#deps
    if (this.#clockJumps.take()) this.#run = undefined
    this.#run ??= { id: Buffer.from(random.bytes(4)).toString('base64url'), draw: random.unit(), hasSkipped: false }
    return this.#run
  }

  /** Called when a write got a dot but could not be stored. Later dots use a new ID. */
  lost(): void {
    this.#losses++
  }

  /** Records a clean shutdown, so that the next run keeps the generation. All issued writes must be durable. */
  async close(): Promise<void> {
    this.#isClosed = true
    await this.#reserving?.catch(handledElsewhere)

    // Without unused counts, leave the stored counter as it is. At worst the next run assumes a crash, which only
    // costs a generation.
    const hasNoUnusedCounts = this.#lastCount === this.#reservedCount
    if (hasNoUnusedCounts) return

    // With a loss that is not on disk, the shutdown is not clean.
    if (this.#storedLosses !== this.#losses) return

    await this.#storeCounts({ reserved: this.#lastCount, losses: this.#losses, isClean: true })
  }

  /** True if this store issued the dot, in any run or generation. */
  isOwn({ store }: Dot): boolean {
    return store.split(/[~.]/)[0] === this.store
  }

  /**
   * The table write that starts a new *generation* (a suffix of the store's ID) for a partition that is handed off.
   * Call `apply` once the write is durable.
   */
  nextGeneration(partition: number): { row: { put: string; value: Uint8Array }; apply: () => void } {
    const generation = (this.#generations.get(partition) ?? 0) + 1
    return {
      row: { put: generationRow(partition), value: generations.encode(generation) },
      apply: () => this.#generations.set(partition, generation),
    }
  }

  /** Throws once closed. Joining a cluster reopens the store, and two instances would issue the same counts. */
  #requireOpen(): void {
    if (!this.#isClosed) return

    const sentence = 'this machine is joining or leaving a cluster; try again'
    throw new RecordsError('RING_CHANGED', sentence, { retryable: true })
  }

  #reserve(): Promise<void> {
    this.#reserving ??= this.#reserveBlock().finally(() => {
      this.#reserving = undefined
    })
    return this.#reserving
  }

  async #reserveBlock(): Promise<void> {
    const reserved = Math.max(this.#reservedCount, this.#lastCount) + recordLimits.dotsReserved
    const losses = this.#losses
    await this.#storeCounts({ reserved, losses, isClean: false })

    this.#reservedCount = reserved
    this.#storedLosses = losses
  }

  async #storeCounts(counter: Counter): Promise<void> {
    await this.#deps.table.write([{ put: countRow, value: countRows.encode(counter) }])
  }
}

/** Gives the store a new ID when it is next opened. For a copied table, whose original may have issued more dots. */
export async function renewStore(table: Table): Promise<void> {
  await table.write([{ delete: storeRow }, { delete: countRow }])
}
