// Decides when this machine compacts a folder's groups, that is, removes unused blocks from their block lists.
// upkeep-scheduler.ts runs the compaction. There are five reasons for one:
//
// - A user has asked to delete old versions for good (a *purge*).
// - A change on this machine has removed content.
// - Another machine's change has removed content, or the last compaction had to skip some groups.
// - Blocks were appended, and the last compaction was a day ago (the *sweep*).
// - The index groups, which list the blocks with links, have more than doubled in size.
//
// Only the *keeper*, the one machine that does the folder's shared tasks, acts on the last three.

import { count, flag, message, row, type TypeOf } from '../../../core/shapes.ts'
import { times } from '../../../core/times.ts'
import { PinsError } from '../errors.ts'
import type { FolderDeps } from '../locks/announcer.ts'
import { groupLimits, groupTimes } from './limits.ts'
import type { LiveSet } from './live-set.ts'

/** The part of the schedule that survives a restart. */
const compaction = row('compaction', {
  /** True if the groups are known to list unused blocks, or if the last compaction skipped some groups. */
  isDue: flag,
  /** True if this machine must compact even if it is not the keeper, usually because it removed the content. */
  isOwn: flag,
  /** The size of the index groups after the last compaction. */
  indexBytes: count('size'),
  /** The number of blocks in the state at the last compaction. */
  blocks: count('number of blocks'),
  /** The wall time of the last compaction, or else `neverGroupedMs` or `neverCompactedMs`. */
  atMs: count('time'),
})
type Compaction = TypeOf<typeof compaction>
const rows = message(compaction, {
  refuse: (what) => new PinsError('PIN_INVALID', `invalid compaction record on the disk: ${what}`),
})

/** The value of `Compaction.atMs` until the folder's blocks are in groups for the first time. */
export const neverGroupedMs = 0
/** The value of `Compaction.atMs` from then until the first compaction. */
export const neverCompactedMs = 1

interface FinishedCompaction {
  /** The time of the purge that was pending when the compaction began. */
  purgeMs: number | undefined
  /** The result of `countAppends` before the compaction read the groups. */
  appends: number
  /** The number of blocks in the folder's state. */
  blocks: number
  hasSkippedGroups: boolean
}

export class CompactionSchedule {
  readonly #deps: FolderDeps
  readonly #set: LiveSet
  /** The monotonic time at which the pause after the last attempt ends. */
  #pausedUntilMs = 0
  /** How many compactions in a row have skipped groups, and the monotonic time at which to try again. */
  readonly #retry = { count: 0, atMs: 0 }
  /** A purge is identified by its time. This is the last one for which a compaction began. */
  #attemptedPurgeMs: number | undefined
  /** The last purge for which a compaction finished without skipping a group. */
  #compactedPurgeMs: number | undefined
  /** The number of appends to all groups when this process last compacted. */
  #compactedAppends: number | undefined

  constructor(deps: FolderDeps, set: LiveSet) {
    this.#deps = deps
    this.#set = set
  }

  stored(): Compaction {
    const { table, key } = this.#deps.hooks.compaction
    const bytes = table.get(key)
    return bytes ? rows.decode(bytes) : { isDue: false, isOwn: false, indexBytes: 0, blocks: 0, atMs: neverGroupedMs }
  }

  async save(next: Compaction): Promise<void> {
    const { table, key } = this.#deps.hooks.compaction
    await table.write([{ put: key, value: rows.encode(next) }])
  }

  /** True if a further removal of content would change nothing. `isOwn`: the removal would be this machine's. */
  isAlreadyScheduled(stored: Compaction, { isOwn }: { isOwn: boolean }): boolean {
    if (stored.isOwn) return true
    if (isOwn) return false

    // If the compaction is only due as a retry, a removal would end the retry's delay.
    return stored.isDue && this.#retry.count === 0
  }

  endRetryDelay(): void {
    this.#retry.atMs = 0
  }

  /** `purgeMs` is the time of the pending purge, if there is one. `nowMs` is monotonic. */
  isDue({ purgeMs, isKeeper, nowMs }: { purgeMs: number | undefined; isKeeper: boolean; nowMs: number }): boolean {
    if (this.#isDueForPurge(purgeMs)) return true
    return nowMs >= this.#pausedUntilMs && this.#isDueForGarbage(isKeeper)
  }

  hasCompactedFor(purgeMs: number): boolean {
    return purgeMs === this.#compactedPurgeMs
  }

  #isDueForPurge(purgeMs: number | undefined): boolean {
    if (purgeMs === undefined || this.hasCompactedFor(purgeMs)) return false

    // The first attempt does not wait for the pause, which could outlast the purge request.
    const isFirstAttempt = purgeMs !== this.#attemptedPurgeMs
    return isFirstAttempt || this.#deps.clock.monotonicMs() >= this.#pausedUntilMs
  }

  #isDueForGarbage(isKeeper: boolean): boolean {
    const { isDue, isOwn, indexBytes, atMs } = this.stored()
    // Check the pause by the wall clock too, so that it also applies after a restart.
    if (Math.abs(this.#deps.clock.nowMs() - atMs) < this.pauseMs()) return false
    if (!isKeeper) return isOwn

    if (this.#isSweepDue(atMs) || isOwn) return true
    if (isDue && this.#deps.clock.monotonicMs() >= this.#retry.atMs) return true

    const hasIndexGrown = this.indexBytes() > 2 * indexBytes + groupLimits.indexGarbageBytes
    return hasIndexGrown
  }

  /**
   * The sweep finds garbage that no change of state reveals: a machine that is behind may append content that the
   * others have already dropped, or never had.
   */
  #isSweepDue(compactedMs: number): boolean {
    if (this.#compactedAppends === this.countAppends()) return false

    const appendTimes = this.#set.records.values().map(({ label }) => label?.atMs ?? 0)
    const oldestAppendMs = appendTimes.reduce((a, b) => Math.min(a, b), Number.POSITIVE_INFINITY)
    const wasCompacted = compactedMs > neverCompactedMs
    const sinceMs = wasCompacted ? compactedMs : oldestAppendMs
    return this.#deps.clock.nowMs() - sinceMs >= times.folderForgetEveryMs
  }

  noteBegun(purgeMs: number | undefined): void {
    this.#attemptedPurgeMs = purgeMs
    this.#pausedUntilMs = this.#deps.clock.monotonicMs() + this.pauseMs()
  }

  /** Returns the value that the caller must `save`. */
  noteFinished({ purgeMs, appends, blocks, hasSkippedGroups }: FinishedCompaction): Compaction {
    const { clock } = this.#deps
    this.#compactedAppends = appends
    if (!hasSkippedGroups) this.#compactedPurgeMs = purgeMs

    // Skipped groups are tried again after 1, 3, 7, ... pauses, and at least daily.
    this.#retry.count = hasSkippedGroups ? this.#retry.count + 1 : 0
    const backOffMs = this.pauseMs() * (2 ** this.#retry.count - 1)
    this.#retry.atMs = clock.monotonicMs() + Math.min(times.folderForgetEveryMs, backOffMs)

    return {
      isDue: hasSkippedGroups,
      isOwn: false,
      indexBytes: this.indexBytes(),
      blocks,
      atMs: Math.max(neverCompactedMs, Math.round(clock.nowMs())),
    }
  }

  /** The pause between two compactions. It grows with the folder, because a compaction visits every block. */
  pauseMs(): number {
    return Math.max(groupTimes.maintainMs, this.stored().blocks * groupTimes.compactMsPerBlock)
  }

  /** A group's `revision` is its number of appends. */
  countAppends(): number {
    return this.#set.records.values().reduce((sum, { group }) => sum + group.revision, 0)
  }

  indexBytes(): number {
    const indexGroups = this.#set.records.values().filter(({ group }) => group.kind === 'index')
    return indexGroups.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
  }
}
