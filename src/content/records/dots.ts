// The dots that this store issues. Counts are reserved in blocks, and a block is durable before its first count is used: after
// a crash counting goes on behind the block, so no count is ever issued twice. The store's id is made with its table.
//
// A dot may reach others before its write is durable here, so a crash can make this store forget a write that others hold. Under
// its old id the next count would claim to have seen that write, and whoever merges the two would take it for replaced. So what
// is issued after a crash, or after a failed commit, has an id of its own: it claims nothing of what was issued before. The price
// is one more entry in the versions of keys that are written before and after.
//
// A table that was rolled back looks like one that was closed in order, so every run issues under an id of its own too. That is
// bounded for each key. Beyond the bound a run draws one of the key's earlier ids, and counts on from the wall clock: should a run
// that was rolled back have drawn the same, the new write replaces that run's instead of being lost.
import type { Clock } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { SleepWatch } from '../../base/sleep.ts'
import { limits } from '../../core/limits.ts'
import type { Table } from '../../core/ports.ts'
import { count, flag, message, row, type TypeOf } from '../../core/shapes.ts'
import { storeId } from './encoding.ts'
import { invalid, RecordsError } from './errors.ts'
import { runLimits } from './limits.ts'
import { countRow, generationRow, generationRows, partitionOfGenerationRow, storeRow } from './rows.ts'
import type { Rules } from './rules.ts'
import type { Dot, SiblingSet, StoreId, Vector } from './version.ts'

const storeIdBytes = 8

const counted = row('count of dots', {
  reserved: count('count of dots'),
  losses: count('count of dots'),
  /** False while dots may be issued. */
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
  /** Selects among the earlier ids of a key. */
  readonly draw: number
  hasSkipped: boolean
}

export class Dots {
  readonly store: StoreId
  readonly #deps: DotsDeps
  readonly #generations = new Map<number, number>()
  /** The last count given out, and the last that may be. */
  #last: number
  #reserved: number
  #reserving: Promise<void> | undefined
  /** How often writes may have been lost after others had heard of them, and how much of that is durable. */
  #losses: number
  #lossesKept: number
  #isClosed = false
  readonly #jumps: SleepWatch
  #run: Run | undefined

  private constructor(deps: DotsDeps, store: StoreId, { reserved, losses, isClean }: Counted) {
    this.store = store
    this.#deps = deps
    this.#jumps = new SleepWatch(deps.clock, runLimits.jumpMs)
    this.#last = reserved
    this.#reserved = reserved
    this.#losses = isClean ? losses : losses + 1
    this.#lossesKept = losses
    for (const [row, value] of deps.table.range(generationRows))
      this.#generations.set(partitionOfGenerationRow(row), generations.decode(value))
  }

  static async open(deps: DotsDeps): Promise<Dots> {
    const row = deps.table.get(storeRow)
    const reserved = deps.table.get(countRow)
    if (row) return new Dots(deps, storeRows.decode(row), reserved ? countRows.decode(reserved) : nothingYet)
    const store = Buffer.from(deps.random.bytes(storeIdBytes)).toString('base64url')
    await deps.table.write([{ put: storeRow, value: storeRows.encode(store) }])
    return new Dots(deps, store, nothingYet)
  }

  /** A dot that nobody has, for a write on top of `set`. Throws RING_CHANGED once closed, and what keeps the table from being written. */
  async next(partition: number, set: SiblingSet): Promise<Dot> {
    this.#requireOpen()
    const run = this.#currentRun()
    if (!run.hasSkipped && !hasRoom(set.seen, this.#dotIn(partition, set).store)) {
      run.hasSkipped = true
      this.#last = Math.max(this.#last, Math.round(this.#deps.clock.nowMs()))
    }
    while (this.#last >= this.#reserved || this.#lossesKept !== this.#losses) {
      await this.#reserve()
      this.#requireOpen()
    }
    if (this.#reserved - this.#last < limits.recordDotsReserved / 2) this.#reserve().catch(() => {})
    const { store, count } = this.#dotIn(partition, set)
    this.#last++
    const chosen = idFor(set.seen, store, run)
    // Only a run that was rolled back, or a lie, can have counted further.
    const isTaken = chosen !== `${store}.${run.id}` && (set.seen.get(chosen) ?? 0) >= count
    return { store: isTaken ? `${store}.${run.id}` : chosen, count }
  }

  #dotIn(partition: number, set: SiblingSet): Dot {
    // Either of the two only grows: their sum has not been used here before one of them grew.
    const generation = (this.#generations.get(partition) ?? 0) + this.#losses
    return this.#deps.rules.nextDot({ store: this.store, generation, lastCount: this.#last, set })
  }

  #currentRun(): Run {
    const { random } = this.#deps
    if (this.#jumps.take()) this.#run = undefined
    this.#run ??= { id: Buffer.from(random.bytes(4)).toString('base64url'), draw: random.unit(), hasSkipped: false }
    return this.#run
  }

  /** A write that was given a dot was not stored: what is issued from now on has another id. */
  lost(): void {
    this.#losses++
  }

  /** Everything issued is durable, and nothing more is issued: the next opening goes on in the same generation. */
  async close(): Promise<void> {
    this.#isClosed = true
    await this.#reserving?.catch(() => {})
    if (this.#last === this.#reserved || this.#lossesKept !== this.#losses) return
    await this.#keep({ reserved: this.#last, losses: this.#losses, isClean: true })
  }

  /** True if this store issued the dot. */
  isOwn({ store }: Dot): boolean {
    return store.split(/[~.]/)[0] === this.store
  }

  /** The row that says that this store has given a partition up once more; `apply` when it is durable. */
  nextGeneration(partition: number): { row: { put: string; value: Uint8Array }; apply: () => void } {
    const generation = (this.#generations.get(partition) ?? 0) + 1
    return {
      row: { put: generationRow(partition), value: generations.encode(generation) },
      apply: () => this.#generations.set(partition, generation),
    }
  }

  /** After a join the same store is open anew: who went on with the old one would issue the counts that the new one issues. */
  #requireOpen(): void {
    if (this.#isClosed)
      throw new RecordsError('RING_CHANGED', 'this machine joins or leaves a cluster at this moment; try again', {
        retryable: true,
      })
  }

  #reserve(): Promise<void> {
    this.#reserving ??= this.#reserveBlock().finally(() => {
      this.#reserving = undefined
    })
    return this.#reserving
  }

  async #reserveBlock(): Promise<void> {
    const [reserved, losses] = [Math.max(this.#reserved, this.#last) + limits.recordDotsReserved, this.#losses]
    await this.#keep({ reserved, losses, isClean: false })
    this.#reserved = reserved
    this.#lossesKept = losses
  }

  async #keep(counted: Counted): Promise<void> {
    await this.#deps.table.write([{ put: countRow, value: countRows.encode(counted) }])
  }
}

/** The ids under which runs of one generation of a store have issued dots of a key. */
function runsIn(seen: Vector, store: StoreId): StoreId[] {
  return [...seen.keys()].filter((id) => id.startsWith(`${store}.`))
}

function hasRoom(seen: Vector, store: StoreId): boolean {
  return (
    seen.size < runLimits.idsMax &&
    (seen.size < runLimits.ownIdsMax || runsIn(seen, store).length < runLimits.ownIdsMax)
  )
}

function idFor(seen: Vector, store: StoreId, { id, draw }: Run): StoreId {
  const own = `${store}.${id}`
  if (seen.has(own) || hasRoom(seen, store)) return own
  const earlier = runsIn(seen, store).sort()
  return earlier[Math.floor(draw * earlier.length)] ?? own
}

/** What is issued from the next opening on is another store's: this table is a copy, and the other one may have gone on. */
export async function renewStore(table: Table): Promise<void> {
  await table.write([{ delete: storeRow }, { delete: countRow }])
}
