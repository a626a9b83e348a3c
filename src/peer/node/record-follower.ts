// Keeps a member's own copy of some records, such as publications, in line with them. Changes arrive through a watch.
// The records are listed at the start, and afterwards only if the watch may have missed a change.
//
// Doubt withholds. Each answer is first merged with the stored versions (known-records.ts), so a rule ends, and a
// publication returns, only by a newer record. A version is never durable later than the mirror's change.
import type { Clock } from '../../base/clock.ts'
import { type CountingLog, logged } from '../../base/failures.ts'
import { eachOf } from '../../base/parallel.ts'
import type { Scope } from '../../base/scope.ts'
import { type StepResult, WakeableWorker } from '../../base/worker.ts'
import type { Records } from '../../content/records/records.ts'
import type { Found, ListedVersions } from '../../content/records/types.ts'
import type { Gap } from '../../content/records/watchers.ts'
import { acceptPartial, Inconclusive } from '../../core/inconclusive.ts'
import type { Rights } from '../../core/rights.ts'

/**
 * The pause before the next listing. It grows with the number of records, so that listings never take more than a fixed
 * share of the time. A busy cluster reports `possible` gaps constantly.
 */
const pauses: Record<Gap, { leastMs: number; perRecordMs: number }> = {
  likely: { leastMs: 1_000, perRecordMs: 1 },
  possible: { leastMs: 60_000, perRecordMs: 60 },
}
/** Records that wait to be read again. With more, a listing is cheaper. */
const rereadsMax = 1_000
const readsAtATime = 16

/** The member's copy. An ID is what follows the prefix in a key. */
export interface RecordMirror {
  /**
   * Only for a mirror of rules, whose records withhold content instead of giving it out: when the rule that is in force
   * was written. That is all that is known of a rule without a stored version, as potluck 0.8.0 left them.
   */
  ruleSinceMs?(id: string): number | undefined
  /** In ascending order. It may leave out what has changed since the last `flush`. */
  ids(after: string): Iterable<string>
  /** Takes the newest version of a record, which may be a removal. */
  apply(id: string, found: Found): void
  /** For a record that no longer exists. */
  end(id: string): void
  flush(): Promise<void>
}

interface FollowerDeps {
  records: Records
  ledger: Pick<Rights, 'onChange'>
  mirror: RecordMirror
  clock: Clock
  log: CountingLog
}

interface Attendance {
  /** Every owner has answered. */
  isComplete: boolean
  /** Enough members have answered for a conclusive read, and not only this one. */
  isWitnessed: boolean
}

export class RecordFollower extends WakeableWorker {
  readonly name: string
  /** Called after each listing, even one that too few members have answered. */
  onListed = (): void => {}
  readonly #deps: FollowerDeps
  readonly #prefix: string
  readonly #toReread = new Set<string>()
  /** During a listing: the keys of its current page, and those that have changed since that page was requested. */
  #seenKeys: Set<string> | undefined
  #gap: Gap | undefined = 'likely'
  #lastListing = { endedMs: Number.NEGATIVE_INFINITY, recordCount: 0 }

  /** `what` names the records, in the plural. */
  constructor(deps: FollowerDeps, { what, prefix }: { what: string; prefix: string }, scope: Scope) {
    super()
    this.name = `following ${what}`
    this.#deps = deps
    this.#prefix = prefix

    // A crash may have come between a version and its rule. Publications wait for the first listing instead.
    const { known } = deps.records
    if (deps.mirror.ruleSinceMs) for (const key of known.keys(prefix)) this.#apply(known.get(key))

    scope.defer(deps.records.watch(prefix, (found) => this.#apply(found)))
    scope.defer(deps.records.onGap((gap) => this.#noteGap(gap)))
    scope.defer(deps.ledger.onChange(() => this.#noteGap('likely')))
  }

  status(): string {
    return `records in the last listing: ${this.#lastListing.recordCount}`
  }

  /** Reads these records soon, in case the watch misses their change. */
  readAgain(keys: readonly string[]): void {
    if (this.#toReread.size >= rereadsMax) this.#noteGap('likely')
    else for (const key of keys) this.#toReread.add(key)
    this.wake()
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    try {
      if (this.#untilListingMs() <= 0) await this.#list(signal)
      await this.#reread(signal)
    } catch (error) {
      this.#gap = 'likely'
      throw error
    } finally {
      this.#seenKeys = undefined
    }

    return { next: 'later', delayMs: Math.max(0, this.#untilListingMs()) }
  }

  #noteGap(gap: Gap): void {
    if (this.#gap !== 'likely') this.#gap = gap
    this.wake()
  }

  #untilListingMs(): number {
    if (!this.#gap) return Number.POSITIVE_INFINITY

    const { endedMs, recordCount } = this.#lastListing
    const { leastMs, perRecordMs } = pauses[this.#gap]
    return endedMs + Math.max(leastMs, recordCount * perRecordMs) - this.#deps.clock.monotonicMs()
  }

  async #reread(signal: AbortSignal): Promise<void> {
    const keys = [...this.#toReread]
    this.#toReread.clear()
    await this.read(keys, signal)
  }

  /** Like `readAgain`, but now. */
  async read(keys: readonly string[], signal: AbortSignal): Promise<void> {
    await eachOf(keys, readsAtATime, async (key) => {
      const found = acceptPartial(await this.#deps.records.get(key, { signal }))
      // A read that finds nothing may only have missed the write.
      if (found.siblings.length > 0) this.#apply(found)
    })
  }

  async #list(signal: AbortSignal): Promise<void> {
    const { records, mirror, clock, log } = this.#deps
    this.#gap = undefined
    records.known.retry()
    let recordCount = 0

    for (let after: string | undefined = ''; after !== undefined;) {
      this.#seenKeys = new Set()
      // `#endUnlisted` sees only the IDs that have been flushed. A full disk must not keep it from seeing those.
      await mirror.flush().catch(logged(log, `save the state of ${this.name}`, signal))

      const read = await records.listVersions(this.#prefix, { after, signal })
      const { entries, next, isComplete, isUnwitnessed, isWorthRepeating }: ListedVersions = acceptPartial(read)

      for (const found of entries) this.#apply(found, { isComplete })
      recordCount += entries.length

      // If too few members answered, what is known stays until its record is seen. The mirror learns from the others,
      // and so can be ahead of this member's own replica. A member that returns causes a gap.
      if (read instanceof Inconclusive || (isUnwitnessed && isWorthRepeating)) this.#gap ??= 'possible'

      if (isComplete) this.#expireUnlisted(after, next)
      this.#endUnlisted(after, next, { isComplete, isWitnessed: !isUnwitnessed && !(read instanceof Inconclusive) })

      after = next
    }

    this.#lastListing = { endedMs: clock.monotonicMs(), recordCount }
    this.onListed()
  }

  #expireUnlisted(after: string, last: string | undefined): void {
    const { known } = this.#deps.records

    for (const key of known.keys(this.#prefix, after)) {
      if (last !== undefined && key > last) return
      if (!this.#seenKeys?.has(key)) known.expire(key)
    }
  }

  /** Ends the IDs in a page's range of keys that have no record, because its removal is long past. */
  #endUnlisted(after: string, last: string | undefined, attendance: Attendance): void {
    const { mirror } = this.#deps

    for (const id of mirror.ids(after.slice(this.#prefix.length))) {
      const key = this.#prefix + id
      if (last !== undefined && key > last) return
      if (!this.#seenKeys?.has(key) && this.#endsByAbsence(id, attendance)) mirror.end(id)
    }
  }

  #endsByAbsence(id: string, { isComplete, isWitnessed }: Attendance): boolean {
    const { mirror, records } = this.#deps
    const { siblings } = records.known.get(this.#prefix + id)
    if (!mirror.ruleSinceMs) return isWitnessed || siblings.some(({ value }) => !value)

    const hasVersion = siblings.length > 0
    return isComplete && !hasVersion && records.known.mayBeForgotten(mirror.ruleSinceMs(id) ?? 0)
  }

  /** A known version is applied again, because its author's role may have changed. */
  #apply(found: Found, { isComplete = false } = {}): void {
    const { mirror, records } = this.#deps
    const id = found.key.slice(this.#prefix.length)
    this.#seenKeys?.add(found.key)

    const current = mirror.ruleSinceMs
      ? this.#learnRule(found, { isComplete, sinceMs: mirror.ruleSinceMs(id) ?? 0 })
      : records.known.learnGrant(found)
    if (current) mirror.apply(id, current)
  }

  /** Undefined if the answer may be older than the rule that is in force. */
  #learnRule(found: Found, { isComplete, sinceMs }: { isComplete: boolean; sinceMs: number }): Found | undefined {
    const { known } = this.#deps.records

    if (!isComplete) {
      // Times decide only for a rule that is not among the stored versions.
      const writes = [...known.get(found.key).siblings, ...found.siblings]
      return writes.some(({ atMs }) => atMs >= sinceMs) ? known.learn(found) : undefined
    }

    known.expire(found.key, found.set)
    const current = known.learn(found)
    known.confirm(found)
    return current
  }
}
