// Keeps a member's own copy of some records, such as publications, in line with them. Changes arrive through a watch.
// The records are listed at the start, and afterwards only if the watch may have missed a change.
import type { Clock } from '../../base/clock.ts'
import { type CountingLog, logged } from '../../base/failures.ts'
import { Lru } from '../../base/lru.ts'
import { eachOf } from '../../base/parallel.ts'
import type { Scope } from '../../base/scope.ts'
import { type StepResult, WakeableWorker } from '../../base/worker.ts'
import { isNewer } from '../../content/records/changes.ts'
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
/** How many records' latest versions are remembered. One matters only until every member that stores it has it. */
const versionsMax = 10_000
/** Records that wait to be read again. With more, a listing is cheaper. */
const rereadsMax = 1_000
const readsAtATime = 16

/** The member's copy. An ID is what follows the prefix in a key. */
export interface RecordMirror {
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

export class RecordFollower extends WakeableWorker {
  readonly name: string
  /** Called after each listing, even one that too few members have answered. */
  onListed = (): void => {}
  readonly #deps: FollowerDeps
  readonly #prefix: string
  /** The latest known version of each record, which keeps an outdated answer from reviving one. */
  readonly #versions = new Lru<string, string>(versionsMax)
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
    let recordCount = 0

    for (let after: string | undefined = ''; after !== undefined;) {
      this.#seenKeys = new Set()
      // `#endUnlisted` sees only the IDs that have been flushed. A full disk must not keep it from seeing those.
      await mirror.flush().catch(logged(log, `save the state of ${this.name}`, signal))

      const read = await records.listVersions(this.#prefix, { after, signal })
      const { entries, next, isUnwitnessed, isWorthRepeating }: ListedVersions = acceptPartial(read)

      for (const found of entries) this.#apply(found)
      recordCount += entries.length

      // If too few members answered, what is known stays until its record is seen. The mirror learns from the others,
      // and so can be ahead of this member's own replica. A member that returns causes a gap.
      if (read instanceof Inconclusive || (isUnwitnessed && isWorthRepeating)) this.#gap ??= 'possible'
      else if (!isUnwitnessed) this.#endUnlisted(after, next)

      after = next
    }

    this.#lastListing = { endedMs: clock.monotonicMs(), recordCount }
    this.onListed()
  }

  /** Ends the IDs in a page's range of keys that have no record, because its removal is long past. */
  #endUnlisted(after: string, last: string | undefined): void {
    const { mirror } = this.#deps

    for (const id of mirror.ids(after.slice(this.#prefix.length))) {
      const key = this.#prefix + id
      if (last !== undefined && key > last) return
      if (!this.#seenKeys?.has(key)) mirror.end(id)
    }
  }

  #apply(found: Found): void {
    const { key, context } = found
    this.#seenKeys?.add(key)

    // The same version is judged again, because its author's role may have changed.
    const known = this.#versions.get(key)
    if (context !== known && !isNewer(context, known)) return
    this.#versions.set(key, context)

    this.#deps.mirror.apply(key.slice(this.#prefix.length), found)
  }
}
