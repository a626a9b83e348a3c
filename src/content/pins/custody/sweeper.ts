// The worker that ends custody, in which a holder keeps content that is no longer pinned (custody.ts). It frees that
// content and past folder states (journal.ts) once their retention period has passed in proven time, or an admin has
// released them. It also expires locks. It sends nothing in a cluster that has neither roles nor locks.
//
// *Proven time* (`passed`) is elapsed time that a jump of one machine's clock cannot advance. A record is *observed* if
// this machine keeps a local history of it. An *entry* is one root in custody. A folder is replicated as a set of
// groups, and is identified here by the ID of that *set*.

import { sentenceOf } from '../../../base/errors.ts'
import type { StepResult, Worker } from '../../../base/worker.ts'
import { acceptPartial, requireConclusive } from '../../../core/inconclusive.ts'
import { limits } from '../../../core/limits.ts'
import { rowsBelow } from '../../../core/rows.ts'
import { counted } from '../../../core/units.ts'
import type { GroupsContext } from '../groups/groups.ts'
import { LockExpiry } from '../locks/expiry.ts'
import { groupPrefix, isGroupKey, isOfPin, pinPrefix, setOfKey } from '../pin.ts'
import {
  claimedPeriodKey,
  durations,
  isReleasable,
  type Observed,
  periods,
  type Release,
  releasePrefix,
  releases,
  statedPeriodKey,
  wholeMs,
} from './formats.ts'
import { custodyTimes } from './limits.ts'
import { folderPeriodMs, isReleased, valuesOf } from './rules.ts'

/** A root in custody, or a past state in the journal. */
type Kept = Parameters<typeof isReleased>[1]
/** The part of a record's local history that decides whether a release applies. */
type History = Parameters<typeof isReleased>[2]

const periodPrefix = 'period/'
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

    this.#watch()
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
    await this.#forgetFolders(folders)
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

  #watch(): void {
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

  /** The next slice of the observed pins. For those without an entry, only their history is left to delete. */
  #nextPinKeys(): string[] {
    const keys = this.#deps.custody.observedKeys(pinPrefix, { after: this.#lastPin, limit: limits.rowsInMemoryMax })
    this.#lastPin = keys.length === limits.rowsInMemoryMax ? keys.at(-1) : undefined
    return keys
  }

  /** Passes the copies in memory to `custody.observe`, including those made while all members were admins. */
  async #observeAll(): Promise<void> {
    const { custody, holdings } = this.#deps
    await Promise.all([
      ...Array.from(holdings.all(), ({ key, pin, isHeld }) => custody.observe(key, pin, { isComplete: isHeld })),
      ...holdings.ownKeys().map((key) => custody.observe(key, holdings.ownPin(key)!)),
    ])
  }

  /**
   * Deletes the stored retention period of each folder that is not in `sets`. Also deletes the journal's notes of this
   * machine's absences once they are older than the longest remaining period (at least `custodyTimes.folderMs`).
   */
  async #forgetFolders(sets: ReadonlySet<string>): Promise<void> {
    const { table, custody } = this.#deps
    let longestMs: number = custodyTimes.folderMs
    for (const [row, value] of [...table.range(rowsBelow(periodPrefix))]) {
      const set = row.slice(periodPrefix.length)
      if (sets.has(set)) {
        const periodMs = folderPeriodMs(periods.decode(value))
        longestMs = Math.max(longestMs, periodMs)
      } else {
        await table.write([{ delete: row }])
      }
    }

    await custody.journal.forgetAbsences(this.#deps.passed.expiredBeforeMs(longestMs))
  }

  /** Frees what has expired or been released of one record. `periodsBySet` caches retention periods during a step. */
  async #check(key: string, periodsBySet: Map<string, number>, signal: AbortSignal): Promise<void> {
    const { custody, holdings, trashMs } = this.#deps

    let periodMs = trashMs
    if (isOfFolder(key)) {
      const set = setOfKey(key)
      if (!periodsBySet.has(set)) periodsBySet.set(set, await this.#readPeriod(set, signal))
      periodMs = periodsBySet.get(set)!
    }

    const observed = custody.observed(key)
    if (observed && this.#keepsAnything(key)) await this.#free(key, { observed, periodMs }, signal)

    await custody.forgetIfUnused(key, () => holdings.hasCopy(key))
  }

  /** Frees the past states and the content of a record that have expired, or that an admin has released. */
  async #free(
    key: string,
    { observed, periodMs }: { observed: Observed; periodMs: number },
    signal: AbortSignal,
  ): Promise<void> {
    const { custody, records, rights, room, clock, passed } = this.#deps

    let grantedReleases: Release[] = []
    if (isReleasable(key)) {
      const record = acceptPartial(await records.get(releasePrefix + key, { signal }))
      grantedReleases = valuesOf(record, releases, rights)
    }

    const nowMs = clock.nowMs()
    const hasRelease = (kept: Kept, history: History): boolean =>
      grantedReleases.some((release) => isReleased(release, kept, history, nowMs))

    // Of several removals of a block within one `bucketMs`, only the first is recorded. Custody lasts that much longer,
    // so that the last removal gets its full period too.
    const cutoffMs = passed.expiredBeforeMs(periodMs + custodyTimes.bucketMs)
    const isExpired = (atMs: number): boolean => atMs < cutoffMs
    // Adding the same duration back to the cutoff gives the present time, as far as it is proven.
    const provenNowMs = cutoffMs + periodMs + custodyTimes.bucketMs

    await custody.journal.prune(key, provenNowMs, (span) => isExpired(span.untilMs) || hasRelease(span, observed))

    const hasExpired = await custody.end(key, { kind: 'expired' }, ({ atMs }) => isExpired(atMs))
    const wasReleased = await custody.end(key, { kind: 'released' }, hasRelease)
    if (hasExpired || wasReleased) {
      room.noteReleased()
      room.collect()
    }
  }

  #keepsAnything(key: string): boolean {
    const { custody } = this.#deps
    return custody.entries({ key }).length > 0 || custody.journal.has(key)
  }

  /**
   * Reads a folder's retention period from two records: one that an admin has *stated*, and one that any member can
   * *claim*. A stated period takes precedence; otherwise the longest that was ever claimed counts, if it exceeds the
   * default. The values are also stored locally, because a member can delete a record.
   */
  async #readPeriod(set: string, signal: AbortSignal): Promise<number> {
    const { records, rights, table } = this.#deps
    const bytes = table.get(periodPrefix + set)
    const before = bytes ? periods.decode(bytes) : { statedMs: undefined, longestMs: 0 }

    // A period that is out of reach may be longer than the known ones, so nothing expires until it can be read.
    const statement = requireConclusive(await records.get(statedPeriodKey(set), { signal }))
    const claim = requireConclusive(await records.get(claimedPeriodKey(set), { signal }))

    const stated = valuesOf(statement, durations, rights).map(({ ms }) => ms)
    const claimed = valuesOf(claim, durations).map(({ ms }) => ms)
    const after = {
      statedMs: stated.length > 0 ? Math.max(...stated) : before.statedMs,
      longestMs: Math.max(before.longestMs, ...claimed),
    }

    if (after.statedMs !== before.statedMs || after.longestMs !== before.longestMs)
      await table.write([{ put: periodPrefix + set, value: periods.encode(after) }])

    return folderPeriodMs(after)
  }
}
