// The worker that ends custody, in which a holder keeps content that is no longer pinned (custody.ts). It chooses which
// records to check and when, and free-kept.ts frees what is due. It also expires locks. It sends nothing in a cluster
// that has neither roles nor locks.
//
// A record is *observed* if this machine keeps a local history of it. An *entry* is one root in custody. A folder is
// replicated as a *set* of groups, each with a record of its own.

import { sentenceOf } from '../../../base/errors.ts'
import type { StepResult, Worker } from '../../../base/worker.ts'
import { limits } from '../../../core/limits.ts'
import { counted } from '../../../core/units.ts'
import type { GroupsContext } from '../groups/group-access.ts'
import { LockExpiry } from '../locks/expiry.ts'
import { groupPrefix, isGroupKey, isOfPin, pinPrefix, setOfKey } from '../pin.ts'
import { forgetFolders, readPeriod } from './folder-periods.ts'
import { releasePrefix, wholeMs } from './formats.ts'
import { freeKept } from './free-kept.ts'
import { custodyTimes } from './limits.ts'

/** True for the key of a folder's group. Large pins have groups too. */
const isOfFolder = (key: string): boolean => isGroupKey(key) && !isOfPin(key)

export class CustodySweeper implements Worker, Disposable {
  readonly name = 'custody of removed content'
  readonly #deps: GroupsContext
  /** The keys of the records to check in the next step. */
  readonly #due = new Set<string>()
  readonly #stops: (() => void)[]
  readonly #locks: LockExpiry
  #isWatching = false
  /** The key after which the next slice of observed pins begins. */
  #lastPin: string | undefined
  #sweptAtMs = Number.NEGATIVE_INFINITY
  #wake = (): void => {}

  constructor(deps: GroupsContext) {
    this.#deps = deps
    this.#locks = new LockExpiry(deps, () => this.#wake())
    deps.custody.onChange = (key) => this.#checkSoon(key)

    const onRights = (): void => {
      this.#sweptAtMs = Number.NEGATIVE_INFINITY
      this.#wake()
    }
    this.#stops = [deps.rights.onChange(onRights)]
  }

  onWork(wake: () => void): void {
    this.#wake = wake
    if (this.#deps.activity) this.#stops.push(this.#deps.activity.onResume(wake))
  }

  status(): string {
    return `keeps ${counted(this.#deps.custody.entries().length, 'removed root')}`
  }

  [Symbol.dispose](): void {
    for (const stop of this.#stops) stop()
    this.#locks[Symbol.dispose]()
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { custody, rights, presence, clock, activity, locks } = this.#deps
    const isIdle = activity?.isIdle === true

    let untilLockSweepMs = Number.POSITIVE_INFINITY
    if (locks.groups.size > 0) untilLockSweepMs = await this.#locks.sweep({ isIdle, signal })
    if (!rights.hasRoles) return { next: 'later', delayMs: Math.min(untilLockSweepMs, custodyTimes.sweepMs) }

    this.#watchReleases()
    const nowMs = wholeMs(clock.nowMs())
    // `seen` includes this machine, so more than one means that it is in touch with another member.
    const isInTouch = custody.isActive && presence.counted.seen > 1
    if (isInTouch) await custody.journal.notePresence(nowMs, { isIdle })

    const isSweepDue = !isIdle && Math.abs(nowMs - this.#sweptAtMs) >= custodyTimes.sweepMs
    if (isSweepDue) await this.#sweep(nowMs)
    await this.#checkDue(signal)

    return { next: 'later', delayMs: Math.min(untilLockSweepMs, custodyTimes.presenceMs) }
  }

  /** The periodic pass, which marks records as due for a check and forgets the folders that are gone. */
  async #sweep(nowMs: number): Promise<void> {
    await this.#observeAll()

    const keys = this.#keysToSweep()
    for (const key of keys) this.#due.add(key)

    const folders = new Set(keys.filter(isOfFolder).map(setOfKey))
    await forgetFolders(this.#deps, folders)
    this.#sweptAtMs = nowMs
  }

  /** A record whose check fails stays due. */
  async #checkDue(signal: AbortSignal): Promise<void> {
    const periodsBySet = new Map<string, number>()

    for (const key of [...this.#due]) {
      this.#due.delete(key)
      await this.#check(key, periodsBySet, signal).catch((error: unknown) => {
        signal.throwIfAborted()
        this.#due.add(key)
        this.#deps.log.debug(`the custody of ${key} was not checked: ${sentenceOf(error)}`)
      })
    }
  }

  #checkSoon(key: string): void {
    this.#due.add(key)
    this.#wake()
  }

  #watchReleases(): void {
    if (this.#isWatching) return
    this.#isWatching = true

    const { records, custody } = this.#deps
    const onRelease = ({ key }: { key: string }): void => {
      const released = key.slice(releasePrefix.length)
      if (custody.observed(released)) this.#checkSoon(released)
    }
    this.#stops.push(records.watch(releasePrefix, onRelease))
  }

  #keysToSweep(): string[] {
    const { custody } = this.#deps
    const groupKeys = custody.observedKeys(groupPrefix)
    const entryKeys = custody.entries().map(({ key }) => key)
    return [...groupKeys, ...entryKeys, ...this.#nextPinKeys()]
  }

  /** Each sweep takes the next slice of the observed pins, so that histories that are no longer needed get deleted. */
  #nextPinKeys(): string[] {
    const keys = this.#deps.custody.observedKeys(pinPrefix, { after: this.#lastPin, limit: limits.rowsInMemoryMax })
    this.#lastPin = keys.length === limits.rowsInMemoryMax ? keys.at(-1) : undefined
    return keys
  }

  /** Observes the copies in memory. Those that were made while all members were admins have no history yet. */
  async #observeAll(): Promise<void> {
    const { custody, holdings } = this.#deps
    await Promise.all([
      ...Array.from(holdings.all(), ({ key, pin, isHeld }) => custody.observe(key, pin, { isComplete: isHeld })),
      ...holdings.ownKeys().map((key) => custody.observe(key, holdings.ownPin(key)!)),
    ])
  }

  /** Frees what has expired or been released of one record. `periodsBySet` caches retention periods during a step. */
  async #check(key: string, periodsBySet: Map<string, number>, signal: AbortSignal): Promise<void> {
    const { custody, holdings, trashMs } = this.#deps

    let periodMs = trashMs
    if (isOfFolder(key)) {
      const set = setOfKey(key)
      if (!periodsBySet.has(set)) periodsBySet.set(set, await readPeriod(this.#deps, set, signal))
      periodMs = periodsBySet.get(set)!
    }

    const observed = custody.observed(key)
    if (observed && this.#keepsAnything(key)) await freeKept(this.#deps, key, { observed, periodMs }, signal)

    await custody.forgetIfUnused(key, () => holdings.hasCopy(key))
  }

  #keepsAnything(key: string): boolean {
    const { custody } = this.#deps
    return custody.entries({ key }).length > 0 || custody.journal.has(key)
  }
}
