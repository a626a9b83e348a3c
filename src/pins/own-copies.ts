// Repairs the copies that this peer keeps of what was pinned here without being its holder. They are nobody's replica, so no
// driver asks for them; after the store has lost a block, each is compared with the catalog and what is missing is fetched.

import { backOffMs } from '../base/backoff.ts'
import type { Clock } from '../base/clock.ts'
import { sentenceOf } from '../base/errors.ts'
import type { Log } from '../base/log.ts'
import type { StepResult, Worker } from '../base/worker.ts'
import type { BlockStore, Fetcher, Table } from '../core/ports.ts'
import { times } from '../core/times.ts'
import { counted } from '../core/units.ts'
import type { Holdings } from './holdings.ts'
import { cidOfKey } from './pin.ts'

export interface OwnCopiesDeps {
  holdings: Holdings
  store: BlockStore
  fetcher: Fetcher
  table: Table
  clock: Clock
  log: Log
}

/** Present while copies are to be checked, so that a restart goes on with it. */
const doubtRow = 'own-doubted'

export class OwnCopies implements Worker {
  readonly name = 'repairing what was pinned here'
  readonly #deps: OwnCopiesDeps
  #doubted = new Set<string>()
  /** Monotonic time of the next pass; undefined if none is needed. */
  #dueMs: number | undefined
  #isLossNew: boolean
  #passes = 0
  #wake = (): void => {}

  constructor(deps: OwnCopiesDeps) {
    this.#deps = deps
    this.#isLossNew = deps.table.get(doubtRow) !== undefined
  }

  onWork(wake: () => void): void {
    this.#wake = wake
  }

  status(): string {
    return this.#doubted.size === 0
      ? 'nothing is known to be missing'
      : `${counted(this.#doubted.size, 'pin')} may lack blocks here`
  }

  noteLoss(): void {
    this.#isLossNew = true
    this.#wake()
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { holdings, table, clock } = this.#deps
    if (this.#isLossNew && holdings.ownKeys().length > 0) {
      if (!table.get(doubtRow)) await table.write([{ put: doubtRow, value: Uint8Array.of(1) }])
      this.#doubted = new Set(holdings.ownKeys())
      this.#passes = 0
      // Where one block went others may follow.
      this.#dueMs = Math.min(this.#dueMs ?? Number.POSITIVE_INFINITY, clock.monotonicMs() + times.recheckAfterMs)
    }
    this.#isLossNew = false
    if (this.#dueMs !== undefined && clock.monotonicMs() >= this.#dueMs) {
      for (const key of [...this.#doubted]) if (await this.#repair(key, signal)) this.#doubted.delete(key)
      const waitMs = backOffMs(++this.#passes, { firstMs: times.holdPollMs, mostMs: times.pinsConfirmedMs })
      this.#dueMs = this.#doubted.size > 0 ? clock.monotonicMs() + waitMs : undefined
      if (this.#doubted.size === 0 && !this.#isLossNew) await table.write([{ delete: doubtRow }])
    }
    return {
      next: 'later',
      delayMs: this.#dueMs === undefined ? times.pinsConfirmedMs : this.#dueMs - clock.monotonicMs(),
    }
  }

  /** True if nothing more is to be done for it. */
  async #repair(key: string, signal: AbortSignal): Promise<boolean> {
    const { holdings, store, fetcher, log } = this.#deps
    if (!holdings.ownPin(key) || holdings.get(key)?.wasHeld) return true
    const root = cidOfKey(key)
    try {
      using lease = store.lease(`repair ${root}`)
      await using session = fetcher.session(root, lease, { background: true, signal })
      await session.fetchDag(root, { signal })
      return true
    } catch (error) {
      signal.throwIfAborted()
      log.debug(`the copy of ${root} that was pinned here is not repaired yet: ${sentenceOf(error)}`)
      return false
    }
  }
}
