// Delivers the changes of the records under a prefix to one reader. Notifications come from this replica and from
// gossip, which can be lost. Whenever one may have been missed, the prefix is listed again and compared with the
// versions that the reader has seen. A slow reader gets only the latest version of each key.
//
// A *gap* is a period in which notifications may have been lost. The first listing is the *baseline*: it only records
// which versions exist. A change reaches the reader in three steps:
// 1. `#onNotified` or the listing in `#compare` finds a version.
// 2. `#offer` puts it into `#unread`, unless the reader has already seen it.
// 3. `take` hands it to the reader, and notes it in `#seen`.
//
// A found record's `context` is its version, as text.

import { abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { Lru } from '../../base/lru.ts'
import { type StepResult, WakeableWorker } from '../../base/worker.ts'
import { acceptPartial, Inconclusive } from '../../core/inconclusive.ts'
import { counted } from '../../core/units.ts'
import { parseVersion } from './encoding.ts'
import { RecordsError } from './errors.ts'
import { recordLimits } from './limits.ts'
import type { Records } from './records.ts'
import { foundOf } from './results.ts'
import type { Found, ListedVersions } from './types.ts'
import { covers, emptySet, sameVersion } from './version.ts'
import type { Gap } from './watchers.ts'

export type ChangeSource = Pick<Records, 'get' | 'watch' | 'onGap' | 'listVersions'>

/**
 * The pause after a listing, as a multiple of its duration. It is long for `possible` gaps, which a busy cluster
 * reports constantly.
 */
const pauseFactors: Record<Gap, number> = { likely: 2, possible: 100 }

/** True if the version `next` has a write that a reader of `known` has not seen. Pure. */
export function isNewer(next: string, known: string | undefined): boolean {
  if (known === undefined) return true
  if (next === known) return false

  const nextVersion = parseVersion(next)
  const knownVersion = parseVersion(known)
  if (sameVersion(nextVersion, knownVersion)) return false
  return [...nextVersion.seen].some(([store, count]) => !covers(knownVersion.seen, { store, count }))
}

interface Seen {
  version: string
  hasValue: boolean
  /** Whether the reader has received this version. False for one that only the first listing recorded. */
  isDelivered: boolean
}

interface Page extends ListedVersions {
  /** True if too few members answered to be sure of this page. */
  isInconclusive: boolean
}

export class Changes extends WakeableWorker {
  readonly name = 'watching names'
  readonly #clock: Clock
  readonly #prefix: string
  readonly #startedMs: number
  readonly #unread = new Lru<string, Found>(recordLimits.watchedBytes, weightOf)
  readonly #seen = new Map<string, Seen>()
  #source: ChangeSource | undefined
  /**
   * True until the first listing ends. The baseline is given up earlier in three cases: `present` replaces it, the
   * source is detached, or `#unread` overflows. In the last two a change may have been lost, and a baseline would
   * mistake it for an old value.
   */
  #isBaseline = true
  /** Set while a listing is needed, with how probable a loss is. */
  #gap: Gap | undefined
  #lastListing = { endedMs: 0, tookMs: 0 }
  /** Wakes the reader, if it waits in `take`. */
  #onAdded = (): void => {}
  /** Wakes the listing, if it waits in `#offerAndWait`. */
  #onTaken = (): void => {}

  constructor(clock: Clock, prefix: string) {
    super()
    this.#clock = clock
    this.#prefix = prefix
    this.#startedMs = clock.nowMs()
  }

  status(): string {
    return `${counted(this.#unread.size, 'change is', 'changes are')} unread`
  }

  /** Follows `source` until the returned function is called. A peer gets a new source when it joins a cluster. */
  attach(source: ChangeSource): () => void {
    this.#source = source
    const stopWatching = source.watch(this.#prefix, (found) => this.#onNotified(found))
    const stopListening = source.onGap((gap) => this.#noteGap(gap))
    this.#noteGap('likely')

    return () => {
      this.#source = undefined
      this.#isBaseline = false
      stopWatching()
      stopListening()
    }
  }

  #onNotified(found: Found): void {
    const seen = this.#seen.get(found.key)
    const isOnlyInBaseline = seen && !seen.isDelivered
    if (isOnlyInBaseline) {
      // The baseline may have listed this very change before its notification arrived, and taken it for an old value.
      this.#seen.delete(found.key)

      // If the baseline saw an even newer version, a listing delivers that one.
      const isOutdated = isNewer(seen.version, found.context)
      if (isOutdated) {
        this.#noteGap('likely')
        return
      }
    }

    this.#offer(found)
  }

  /** Yields the current values, replacing the first listing. Must be consumed before the worker runs. */
  async *present(signal: AbortSignal): AsyncGenerator<Found> {
    this.#isBaseline = false
    this.#gap = undefined

    for await (const { entries, isComplete, isInconclusive } of this.#pages(signal)) {
      if (!isComplete) this.#gap ??= 'likely'
      for (const listed of entries) {
        // A listed value that may be outdated is read again, because `get` applies the key's read policy.
        let found = listed
        if (listed.stale && this.#source) found = acceptPartial(await this.#source.get(listed.key, { signal }))

        // A queued notification is redundant unless it is newer than this value.
        const unread = this.#unread.get(found.key)
        if (unread && !isNewer(unread.context, found.context)) this.#unread.delete(found.key)
        this.#markSeen(found, { isDelivered: true })

        const isRemoved = !found.winner
        if (isRemoved) continue
        yield isInconclusive ? { ...found, stale: true } : found
      }
    }
  }

  /** Waits for the next change. */
  async take(signal: AbortSignal): Promise<Found> {
    for (;;) {
      const [found] = this.#unread.values()
      if (found) {
        this.#unread.delete(found.key)
        this.#markSeen(found, { isDelivered: true })
        this.#onTaken()
        return found
      }

      const added = Promise.withResolvers<void>()
      this.#onAdded = added.resolve
      await abortable(added.promise, signal)
    }
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { endedMs, tookMs } = this.#lastListing
    const pauseMs = this.#gap ? tookMs * pauseFactors[this.#gap] : Number.POSITIVE_INFINITY
    const dueMs = endedMs + pauseMs
    const delayMs = dueMs - this.#clock.monotonicMs()
    if (delayMs > 0) return { next: 'later', delayMs }

    this.#gap = undefined
    try {
      await this.#compare(signal)
    } catch (error) {
      this.#gap = 'likely'
      throw error
    } finally {
      this.#isBaseline = false
    }
    return { next: 'now' }
  }

  /** Lists the prefix, and queues what differs from the versions that the reader has seen. */
  async #compare(signal: AbortSignal): Promise<void> {
    // The keys that may have been removed: those that the listing has not shown so far.
    const unlisted = new Map(this.#seen)
    let hasReachedEnd = false
    let hasSilentMember = false

    for await (const { entries, isComplete, isWorthRepeating, next } of this.#pages(signal)) {
      // An incomplete page may omit keys that exist, so this listing can prove no removal.
      if (!isComplete) unlisted.clear()
      // A page is worth repeating if a member that seems to be alive did not answer.
      if (isWorthRepeating) hasSilentMember = true
      hasReachedEnd = next === undefined

      for (const found of entries) {
        unlisted.delete(found.key)
        if (this.#belongsToBaseline(found)) {
          this.#markSeen(found, { isDelivered: false })
          continue
        }

        // Do not deliver a value that may be outdated.
        if (found.stale) continue

        // The baseline offers only the keys that changed since the watch began, so it does not wait for the reader.
        if (this.#isBaseline) this.#offer(found)
        else await this.#offerAndWait(found, signal)
      }
    }

    // A listing that ended early, because the source was detached, proves no removal either.
    if (!hasReachedEnd) unlisted.clear()

    // Report keys that are no longer listed as removed: their tombstone expired, or this peer has left their cluster.
    for (const [key, seen] of unlisted) {
      if (this.#hasChangedSince(key, seen)) continue

      this.#seen.delete(key)
      if (seen.hasValue) await this.#offerAndWait(foundOf(key, emptySet), signal)
    }

    if (!hasSilentMember) return
    // Do not base the next pause on this listing's duration: it includes the wait for a member that did not answer.
    this.#lastListing.tookMs = 0
    throw new RecordsError('QUORUM_UNAVAILABLE', 'a member did not list its names', { retryable: true })
  }

  #hasChangedSince(key: string, seen: Seen): boolean {
    return this.#seen.get(key) !== seen || this.#unread.get(key) !== undefined
  }

  /** Lists the prefix until the source is detached. Notes in `#lastListing` how long the requests take. */
  async *#pages(signal: AbortSignal): AsyncGenerator<Page> {
    const source = this.#source
    if (!source) return

    let tookMs = 0
    let after: string | undefined = ''
    while (after !== undefined && source === this.#source) {
      const askedMs = this.#clock.monotonicMs()
      // An incomplete page removes nothing, and the prefix is listed again when members return.
      const read = await source.listVersions(this.#prefix, { after, signal })
      const page: ListedVersions = acceptPartial(read)

      const endedMs = this.#clock.monotonicMs()
      tookMs += endedMs - askedMs
      this.#lastListing = { endedMs, tookMs }

      after = page.next
      yield { ...page, isInconclusive: read instanceof Inconclusive }
    }
  }

  /** True if the first listing has found a version from before the watch began, which is not a change. */
  #belongsToBaseline(found: Found): boolean {
    const isNotified = this.#seen.has(found.key) || this.#unread.get(found.key) !== undefined
    return this.#isBaseline && !isNotified && !this.#isRecent(found)
  }

  /** True if the record was written after the watch began. Its notification may have been lost. */
  #isRecent({ siblings }: Found): boolean {
    return siblings.some(({ atMs }) => atMs > this.#startedMs && atMs <= this.#clock.nowMs())
  }

  /** Waits for the reader after queuing a version. Otherwise the listing itself would overflow the queue. */
  async #offerAndWait(found: Found, signal: AbortSignal): Promise<void> {
    const taken = Promise.withResolvers<void>()
    this.#onTaken = taken.resolve
    if (this.#offer(found)) await abortable(taken.promise, signal)
  }

  /** Queues a version for the reader. Returns false if it has already been seen or queued. */
  #offer(found: Found): boolean {
    const { key, context } = found
    const latest = this.#unread.get(key)?.context ?? this.#seen.get(key)?.version
    if (!isNewer(context, latest)) return false

    const evicted = this.#unread.set(key, found)
    for (const [droppedKey] of evicted) this.#noteDropped(droppedKey)

    this.#onAdded()
    return true
  }

  /** A change that is dropped from the full queue must be found again by a listing. */
  #noteDropped(key: string): void {
    const isOnlyInBaseline = this.#seen.get(key)?.isDelivered === false
    if (isOnlyInBaseline) this.#seen.delete(key)

    this.#isBaseline = false
    this.#noteGap('likely')
  }

  #markSeen({ key, context, winner }: Found, { isDelivered }: { isDelivered: boolean }): void {
    this.#seen.set(key, { version: context, hasValue: winner !== undefined, isDelivered })
  }

  #noteGap(gap: Gap): void {
    if (this.#gap !== 'likely') this.#gap = gap
    this.wake()
  }
}

function weightOf({ siblings }: Found): number {
  const overheadBytes = 1_024
  const valueBytes = siblings.reduce((sum, { value }) => sum + (value?.byteLength ?? 0), 0)
  return Math.min(overheadBytes + valueBytes, recordLimits.watchedBytes)
}
