// Repairs the copies on this machine that no coordinator manages: its own pins, locked manifests, and roots in custody.
// After the store has lost a block, each copy is *doubted* until it has been compared with the catalog and its missing
// blocks are fetched. Custody and locks keep content that is no longer pinned.
//
// `noteLoss` asks for a scan, which lists the doubted copies. Repair passes then run until none is left. A *dormant*
// copy is one that is described only by its table row, and is not in memory.

import { CID } from 'multiformats/cid'
import { backOffMs } from '../../base/backoff.ts'
import { sleep } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { logged } from '../../base/failures.ts'
import { type StepResult, WakeableWorker } from '../../base/worker.ts'
import { times } from '../../core/times.ts'
import { counted } from '../../core/units.ts'
import { hasAllBlocks } from '../../core/walk.ts'
import type { Context } from './context.ts'
import { readManifest } from './groups/manifest.ts'
import { pinTimes } from './limits.ts'
import { cidOfKey, isGroupKey, setOfKey } from './pin.ts'

interface KeptCopy {
  reason: 'pin' | 'lock' | 'custody'
  /** The key of the pin's or group's record. */
  key: string
  root: string
}

/** This row exists while copies remain to be checked, so that the check resumes after a restart. */
const doubtRow = 'own-doubted'
const idOf = ({ reason, key, root }: KeptCopy): string => `${reason} ${key} ${root}`

export class KeptCopies extends WakeableWorker {
  readonly name = 'repairing what was pinned here'
  readonly #deps: Context
  /** The copies that may be incomplete. `hasFailed`: a repair was tried and has failed. */
  #doubtedCopies = new Map<string, KeptCopy & { hasFailed?: true }>()
  /** Monotonic time of the next pass; undefined if none is needed. */
  #dueMs: number | undefined
  /** True if there has been a loss for which `#doubtedCopies` has not been filled yet. */
  #needsScan: boolean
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

  /** By set, the locks that a loss may have broken here. `checking`: no repair has been tried yet. */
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

    const doubted = this.#needsScan ? await this.#scan(signal) : new Map<string, KeptCopy>()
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

  #scheduleRepairOf(copies: Map<string, KeptCopy>): void {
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

  /** The copies to check: all that are in memory, and the dormant own copies that lack a block. */
  async #scan(signal: AbortSignal): Promise<Map<string, KeptCopy>> {
    const { holdings, clock } = this.#deps
    const lossCountBefore = this.#lossCount
    const keys = holdings.ownKeys()
    const pass = { verdicts: new Map<string, boolean>(), signal }

    // Checking the dormant copies may take long, and must begin again if the peer restarts meanwhile.
    if (holdings.hasDormant) await this.#storeDoubt()

    for (const slice of holdings.storedKeys()) {
      for (const key of slice.filter((key) => this.#isUnmanagedPin(key))) {
        const isComplete = await hasAllBlocks({ ...this.#deps, readable: this.#deps.store }, cidOfKey(key), pass)
        if (!isComplete) keys.push(key)
      }
      await sleep(clock, 0, signal)
    }

    // Another loss during the scan needs another scan.
    this.#needsScan = lossCountBefore !== this.#lossCount
    return this.#listCopies(keys)
  }

  /** True for a pin that was made here, unless this machine has also had a complete replica of it for the cluster. */
  #isUnmanagedPin(key: string): boolean {
    const { own, replica } = this.#deps.holdings.peek(key)
    return own !== undefined && !replica?.wasHeld
  }

  /** The unmanaged pins among `keys`, and everything that locks and custody keep. */
  #listCopies(keys: readonly string[]): Map<string, KeptCopy> {
    const { locks, custody } = this.#deps

    const all: KeptCopy[] = []
    for (const key of keys) {
      if (this.#isUnmanagedPin(key)) all.push({ reason: 'pin', key, root: cidOfKey(key).toString() })
    }
    for (const [key, { kept }] of locks.groups) {
      for (const { root } of kept) all.push({ reason: 'lock', key, root })
    }
    for (const { key, root } of custody.entries()) all.push({ reason: 'custody', key, root })

    return new Map(all.map((copy) => [idOf(copy), copy]))
  }

  async #repairAll(signal: AbortSignal): Promise<void> {
    const { table, clock } = this.#deps
    this.#doubtedCopies = this.#doubtedAndStillKept()

    for (const [id, copy] of this.#doubtedCopies) {
      const isRepaired = await this.#repair(copy, signal)
      if (isRepaired) this.#doubtedCopies.delete(id)
      else copy.hasFailed = true
    }

    this.#passCount++
    const waitMs = backOffMs(this.#passCount, { firstMs: pinTimes.holdPollMs, mostMs: times.pinsConfirmedMs })
    this.#dueMs = this.#doubtedCopies.size > 0 ? clock.monotonicMs() + waitMs : undefined
    if (this.#doubtedCopies.size === 0 && !this.#needsScan) await table.write([{ delete: doubtRow }])
  }

  /** The doubted copies as they are now, without those that have been released since the loss. */
  #doubtedAndStillKept(): Map<string, KeptCopy> {
    const doubted = [...this.#doubtedCopies.values()]
    const kept = this.#listCopies(doubted.map(({ key }) => key))

    // Match by key, not by root: a lock's manifest may have been extended or merged, and still lack the same blocks.
    const reasonAndKeyOf = ({ reason, key }: KeptCopy): string => `${reason} ${key}`
    const doubtedKeys = new Set(doubted.map(reasonAndKeyOf))

    const stillKept = new Map<string, KeptCopy>()
    for (const [id, copy] of kept) {
      // An existing entry is reused, because it remembers a failed repair.
      if (doubtedKeys.has(reasonAndKeyOf(copy))) stillKept.set(id, this.#doubtedCopies.get(id) ?? copy)
    }
    return stillKept
  }

  /** Fetches the missing blocks of a copy. Returns true if the copy is complete now. */
  async #repair(copy: KeptCopy, signal: AbortSignal): Promise<boolean> {
    const { store, fetcher, log } = this.#deps
    const root = CID.parse(copy.root)

    try {
      using lease = store.lease(`repair ${root}`)
      await using session = fetcher.session(root, lease, { background: true, signal })

      let wanted = [root]
      if (isGroupKey(copy.key)) {
        const { live } = await readManifest(session, root, { signal })
        wanted = live.map(({ cid }) => cid).filter((cid) => !store.has(cid))
      }

      await session.fetchAll(wanted, { signal })
      return true
    } catch (error) {
      signal.throwIfAborted()
      log.debug(
        `could not repair the local copy of ${root} (kept for: ${copy.reason}); will retry: ${sentenceOf(error)}`,
      )
      return false
    }
  }
}
