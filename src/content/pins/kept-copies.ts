// After the store has lost a block, repairs the copies on this machine that no coordinator manages (kept-copy.ts).
//
// 1. `noteLoss` asks for a scan.
// 2. The scan lists the copies that may be incomplete. They are called *doubted*.
// 3. Repair passes fetch their missing blocks, with growing delays, until no doubted copy is left.

import { backOffMs } from '../../base/backoff.ts'
import { sleep } from '../../base/clock.ts'
import { logged } from '../../base/failures.ts'
import { type StepResult, WakeableWorker } from '../../base/worker.ts'
import { times } from '../../core/times.ts'
import { counted } from '../../core/units.ts'
import { hasAllBlocks } from '../../core/walk.ts'
import type { Context } from './context.ts'
import { type CopiesById, isUnmanagedPin, listCopies, repairCopy, withoutReleased } from './kept-copy.ts'
import { pinTimes } from './limits.ts'
import { cidOfKey, setOfKey } from './pin.ts'

/** This row exists while copies remain to be checked, so that the check resumes after a restart. */
const doubtRow = 'own-doubted'

export class KeptCopies extends WakeableWorker {
  readonly name = 'repairing what was pinned here'
  readonly #deps: Context
  #doubtedCopies: CopiesById = new Map()
  /** Monotonic time of the next pass; undefined if none is needed. */
  #dueMs: number | undefined
  /** True if there has been a loss for which `#doubtedCopies` has not been filled yet. */
  #needsScan: boolean
  /** Lets a scan notice a further loss while it runs. */
  #lossCount = 0
  /** The repair passes since the last loss. The delay between them grows. */
  #passCount = 0

  constructor(deps: Context) {
    super()
    this.#deps = deps
    this.#needsScan = deps.table.get(doubtRow) !== undefined
  }

  status(): string {
    return this.#doubtedCopies.size === 0
      ? 'nothing is known to be missing'
      : `${counted(this.#doubtedCopies.size, 'kept copy', 'kept copies')} may lack blocks here`
  }

  /** The locks that a loss may have broken here, by folder or large pin. `checking`: no repair has been tried yet. */
  doubtedLocks(): Map<string, 'checking' | 'incomplete'> {
    const { groups } = this.#deps.locks
    if (this.#needsScan) return new Map(groups.keys().map((key) => [setOfKey(key), 'checking']))

    const locks = this.#doubtedCopies.values().filter(({ reason, key }) => reason === 'lock' && groups.has(key))
    const states = new Map<string, 'checking' | 'incomplete'>()
    for (const [set, copies] of Map.groupBy(locks, ({ key }) => setOfKey(key))) {
      const hasFailed = copies.some((copy) => copy.hasFailed)
      states.set(set, hasFailed ? 'incomplete' : 'checking')
    }
    return states
  }

  noteLoss(): void {
    this.#needsScan = true
    this.#lossCount++
    this.wake()
  }

  /** Brings a pending repair forward. Call it when members change: one that has returned may have the blocks. */
  retry(): void {
    if (this.#dueMs === undefined) return
    this.#dueMs = Math.min(this.#dueMs, this.#deps.clock.monotonicMs() + times.recheckAfterMs)
    this.wake()
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { table, clock } = this.#deps

    const doubted: CopiesById = this.#needsScan ? await this.#scan(signal) : new Map()
    if (doubted.size > 0) {
      this.#scheduleRepairOf(doubted)
      await this.#storeDoubt()
    } else if (this.#isIdle() && table.get(doubtRow)) {
      // There is nothing to resume after a restart.
      await table.write([{ delete: doubtRow }])
    }

    if (this.#dueMs !== undefined && clock.monotonicMs() >= this.#dueMs) await this.#repairAll(signal)

    const delayMs = this.#dueMs === undefined ? times.pinsConfirmedMs : this.#dueMs - clock.monotonicMs()
    return { next: 'later', delayMs }
  }

  /** True if neither a scan nor a repair pass is pending. */
  #isIdle(): boolean {
    return this.#dueMs === undefined && !this.#needsScan
  }

  #scheduleRepairOf(copies: CopiesById): void {
    this.#doubtedCopies = copies
    this.#passCount = 0

    // Wait a moment, because one lost block is often followed by more.
    const soonMs = this.#deps.clock.monotonicMs() + times.recheckAfterMs
    this.#dueMs = Math.min(this.#dueMs ?? soonMs, soonMs)
  }

  /** Writes `doubtRow`. A failure is only logged: an unwritable disk must not prevent a repair onto another disk. */
  async #storeDoubt(): Promise<void> {
    const { table, log } = this.#deps
    if (table.get(doubtRow)) return

    await table
      .write([{ put: doubtRow, value: Uint8Array.of(1) }])
      .catch(logged(log, 'record that copies need a repair'))
  }

  /**
   * Doubts all copies that are in memory. Pins that are only in the table (dormant) are doubted if they lack a block.
   */
  async #scan(signal: AbortSignal): Promise<CopiesById> {
    const { holdings, clock } = this.#deps
    const lossCountBefore = this.#lossCount
    const keys = holdings.ownKeys()
    // The checks share their verdicts, so that a DAG that several pins contain is walked only once.
    const pass = { verdicts: new Map<string, boolean>(), signal }

    // Checking the dormant copies may take long, and must begin again if the peer restarts meanwhile.
    if (holdings.hasDormant) await this.#storeDoubt()

    for (const slice of holdings.storedKeys()) {
      for (const key of slice.filter((key) => isUnmanagedPin(this.#deps, key))) {
        const { store, linksOf, random } = this.#deps
        const isComplete = await hasAllBlocks({ readable: store, linksOf, clock, random }, cidOfKey(key), pass)
        if (!isComplete) keys.push(key)
      }

      // Let other work run between slices.
      await sleep(clock, 0, signal)
    }

    // Another loss during the scan needs another scan.
    this.#needsScan = lossCountBefore !== this.#lossCount
    return listCopies(this.#deps, keys)
  }

  async #repairAll(signal: AbortSignal): Promise<void> {
    const { table, clock } = this.#deps
    this.#doubtedCopies = withoutReleased(this.#deps, this.#doubtedCopies)

    for (const [id, copy] of this.#doubtedCopies) {
      const isRepaired = await repairCopy(this.#deps, copy, signal)
      if (isRepaired) this.#doubtedCopies.delete(id)
      else copy.hasFailed = true
    }

    this.#passCount++
    const waitMs = backOffMs(this.#passCount, { firstMs: pinTimes.holdPollMs, mostMs: times.pinsConfirmedMs })
    this.#dueMs = this.#doubtedCopies.size > 0 ? clock.monotonicMs() + waitMs : undefined
    if (this.#doubtedCopies.size === 0 && !this.#needsScan) await table.write([{ delete: doubtRow }])
  }
}
