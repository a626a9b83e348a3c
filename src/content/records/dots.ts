// Issues this store's dots. A *dot* identifies one write: it is a store ID and a count. Counts are reserved in ranges,
// and a range is durable before its first count is used. After a crash, counting resumes past the range, so no count is
// issued twice. The store's ID is created with its table. In a dot it has the form `STORE~GENERATION.RUN`, where the
// generation is left out while it is 0.
//
// A dot can reach other peers before its write is durable here, so a crash can make this store lose a write that they
// hold. A later count under the same ID would claim to have seen that write, and a merge would drop it as replaced. So
// dots issued after a crash or a failed commit use a new ID, which implies nothing about earlier dots. This costs one
// more entry in the version vector of each key that is written both before and after.
//
// A table that was rolled back is indistinguishable from one that was closed cleanly, so every run of the peer also
// uses its own ID. The number of such IDs per key is limited. At the limit, a run picks one of the key's earlier IDs at
// random and advances its count to the wall clock. If a run that the rollback erased had picked the same ID, the new
// write then replaces that run's write instead of being lost.
import type { Clock } from '../../base/clock.ts'
import { handledElsewhere } from '../../base/failures.ts'
import type { Random } from '../../base/random.ts'
import { SleepWatch } from '../../base/sleep.ts'
import type { Table } from '../../core/ports.ts'
import { count, flag, message, row, type TypeOf } from '../../core/shapes.ts'
import { storeId } from './encoding.ts'
import { invalid, RecordsError } from './errors.ts'
import { recordLimits, runLimits } from './limits.ts'
import { countRow, generationRow, generationRows, partitionOfGenerationRow, storeRow } from './rows.ts'
import type { Rules } from './rules.ts'
import type { Dot, SiblingSet, StoreId, Vector } from './version.ts'

const storeIdBytes = 8

const counted = row('count of dots', {
  reserved: count('count of dots'),
  losses: count('count of dots'),
  /** True after a clean shutdown; false while reserved counts may still be issued. */
  isClean: flag,
})
type Counted = TypeOf<typeof counted>
const nothingYet: Counted = { reserved: 0, losses: 0, isClean: true }

const storeRows = message(storeId, { refuse: invalid })
const countRows = message(counted, { refuse: invalid })
const generations = message(count('generation'), { refuse: invalid })

export interface DotsDeps {
  table: Table
  random: Random
  rules: Rules
  clock: Clock
}

interface Run {
  readonly id: string
  /** A random number in [0, 1) that selects which of a key's earlier IDs to reuse. */
  readonly draw: number
  /** True once this run has advanced the count to the wall clock. */
  hasSkipped: boolean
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
  readonly #jumps: SleepWatch
  #run: Run | undefined

  private constructor(deps: DotsDeps, store: StoreId, { reserved, losses, isClean }: Counted) {
    this.store = store
    this.#deps = deps
    this.#jumps = new SleepWatch(deps.clock, runLimits.jumpMs)
    this.#lastCount = reserved
    this.#reservedCount = reserved
    this.#losses = isClean ? losses : losses + 1
    this.#storedLosses = losses
    for (const [row, value] of deps.table.range(generationRows))
      this.#generations.set(partitionOfGenerationRow(row), generations.decode(value))
  }

  static async open(deps: DotsDeps): Promise<Dots> {
    const row = deps.table.get(storeRow)
    const reserved = deps.table.get(countRow)
    if (row) {
      const counted = reserved ? countRows.decode(reserved) : nothingYet
      return new Dots(deps, storeRows.decode(row), counted)
    }

    const store = Buffer.from(deps.random.bytes(storeIdBytes)).toString('base64url')
    await deps.table.write([{ put: storeRow, value: storeRows.encode(store) }])
    return new Dots(deps, store, nothingYet)
  }

  /** A new dot for a write on top of `set`. Throws RING_CHANGED once closed, and the table's write errors. */
  async next(partition: number, set: SiblingSet): Promise<Dot> {
    this.#requireOpen()
    const run = this.#currentRun()

    // Before reusing the ID of an earlier run, move past every count that a rolled-back run can have issued.
    if (!run.hasSkipped && !hasRoom(set.seen, this.#dotIn(partition, set).store)) {
      run.hasSkipped = true
      this.#lastCount = Math.max(this.#lastCount, Math.round(this.#deps.clock.nowMs()))
    }

    // Wait until a count is reserved, and every loss is on disk.
    while (this.#lastCount >= this.#reservedCount || this.#storedLosses !== this.#losses) {
      await this.#reserve()
      this.#requireOpen()
    }
    // This only reserves ahead. The write that needs the dots tries again, and reports the error.
    const isRunningLow = this.#reservedCount - this.#lastCount < recordLimits.dotsReserved / 2
    if (isRunningLow) this.#reserve().catch(handledElsewhere)

    const { store, count } = this.#dotIn(partition, set)
    this.#lastCount++

    const ownId = `${store}.${run.id}`
    const chosenId = idFor(set.seen, store, run)
    // If the key's version already has this count or a higher one for a reused ID, use this run's own ID instead. Only
    // a rolled-back run or a forged version can cause that.
    const isTaken = chosenId !== ownId && (set.seen.get(chosenId) ?? 0) >= count
    return { store: isTaken ? ownId : chosenId, count }
  }

  #dotIn(partition: number, set: SiblingSet): Dot {
    // Both terms only grow, so an increase in either gives a generation that this partition has not used.
    const generation = (this.#generations.get(partition) ?? 0) + this.#losses
    return this.#deps.rules.nextDot({ store: this.store, generation, lastCount: this.#lastCount, set })
  }

  #currentRun(): Run {
    const { random } = this.#deps
    if (this.#jumps.take()) this.#run = undefined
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
    if (this.#lastCount === this.#reservedCount || this.#storedLosses !== this.#losses) return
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

  async #storeCounts(counted: Counted): Promise<void> {
    await this.#deps.table.write([{ put: countRow, value: countRows.encode(counted) }])
  }
}

/** The IDs in a key's version vector that belong to runs of `store`, which names one generation of a store. */
function runsIn(seen: Vector, store: StoreId): StoreId[] {
  return [...seen.keys()].filter((id) => id.startsWith(`${store}.`))
}

/** True if a key's version vector can take the ID of another run of `store`. */
function hasRoom(seen: Vector, store: StoreId): boolean {
  if (seen.size >= runLimits.idsMax) return false
  return seen.size < runLimits.ownIdsMax || runsIn(seen, store).length < runLimits.ownIdsMax
}

function idFor(seen: Vector, store: StoreId, { id, draw }: Run): StoreId {
  const ownId = `${store}.${id}`
  if (seen.has(ownId) || hasRoom(seen, store)) return ownId

  const earlier = runsIn(seen, store).sort()
  return earlier[Math.floor(draw * earlier.length)] ?? ownId
}

/** Gives the store a new ID when it is next opened. For a copied table, whose original may have issued more dots. */
export async function renewStore(table: Table): Promise<void> {
  await table.write([{ delete: storeRow }, { delete: countRow }])
}
