// Runs the occasional work on a folder's groups, and decides when each task is safe. A *group* is a list of blocks that
// is replicated as a unit, and its *manifest* stores that list. The *keeper* is the one machine that does the tasks
// that all machines of the folder share. A *purge* is a user's request to delete old versions for good.

import type { CID } from 'multiformats/cid'
import type { PeerId } from '../../../core/peer.ts'
import { pausesDeletion } from '../../../core/release.ts'
import type { OpaqueState, ReplicatedFolder } from '../folder-set.ts'
import { type FolderDeps, LockAnnouncer } from '../locks/announcer.ts'
import { type GroupPin, isTrash, setOfKey } from '../pin.ts'
import { CompactionSchedule } from './compaction-schedule.ts'
import { Compactor } from './compactor.ts'
import { GroupInspector } from './inspector.ts'
import { LegacyPins } from './legacy-pins.ts'
import { groupTimes } from './limits.ts'
import type { LiveSet } from './live-set.ts'
import { MissingBlocks } from './missing-blocks.ts'
import { RetiredBlocks } from './retired-blocks.ts'

export class UpkeepScheduler {
  readonly locks: LockAnnouncer
  readonly #folder: ReplicatedFolder
  readonly #deps: FolderDeps
  readonly #set: LiveSet
  readonly #schedule: CompactionSchedule
  readonly #compactor: Compactor
  readonly #retiredBlocks: RetiredBlocks
  readonly #missingBlocks: MissingBlocks
  readonly #inspector: GroupInspector
  readonly #legacyPins: LegacyPins
  /** The monotonic times at which the next inspection and the next review of the locks are due. */
  readonly #dueMs = { inspect: 0, locks: 0 }

  constructor(folder: ReplicatedFolder, deps: FolderDeps, set: LiveSet) {
    this.#folder = folder
    this.#deps = deps
    this.#set = set
    this.#schedule = new CompactionSchedule(deps, set)
    this.locks = new LockAnnouncer(deps, set, folder.options.id)
    this.#compactor = new Compactor(folder, deps, set, this.#schedule, this.locks)
    this.#retiredBlocks = new RetiredBlocks(folder, deps, set)
    this.#missingBlocks = new MissingBlocks(deps, set, this.#schedule)
    this.#inspector = new GroupInspector(folder, deps, set)
    this.#legacyPins = new LegacyPins(folder, deps, set)

    set.onNoted = (key, received, isNewVersion) => {
      if (isNewVersion) folder.activity?.note()
      this.#inspector.noteRecord(key, received)
    }
  }

  /**
   * Call when all blocks of a new state are in groups. Schedules a compaction if content was removed since the state
   * `before`. `isOwn`: this machine has changed the folder since then.
   */
  covered(state: OpaqueState, before: CID | undefined, isOwn: boolean, signal: AbortSignal): Promise<void> {
    return this.#compactor.scheduleIfShrunk(state, before, isOwn, signal)
  }

  /** Looks for the blocks that no machine had. True if one has turned up. The whole state is then checked again. */
  recover(signal: AbortSignal): Promise<boolean> {
    return this.#missingBlocks.search(signal)
  }

  /** Members that hold states of the folder as ungrouped pins. Its first groups go to them, so no data moves. */
  legacyHolders(signal: AbortSignal): Promise<PeerId[]> {
    return this.#legacyPins.holders(signal)
  }

  /** True if nothing is due before the next change, or the next batch of checks. */
  isSettled(isKeeper: boolean): boolean {
    const { records, missing, unrecorded } = this.#set
    const { isOwn, isDue } = this.#schedule.stored()

    const needsRepair = missing.size + unrecorded.size > 0
    if (needsRepair || this.#legacyPins.areLeft) return false

    const isPurging = this.#deps.hooks.purge.dueMs !== undefined
    const mustCompact = isOwn || (isKeeper && isDue)
    if (isPurging || mustCompact) return false

    const isFinal = ([key, pin]: [string, GroupPin]): boolean =>
      this.#inspector.hasProof(key, pin) && pin.group.retired === 0 && !isTrash(pin)
    return records.entries().every(isFinal)
  }

  /** Returns the delay until the next step, in milliseconds. */
  async step({ isKeeper, signal }: { isKeeper: boolean; signal: AbortSignal }): Promise<number> {
    const nowMs = this.#deps.clock.monotonicMs()
    if (nowMs >= this.#dueMs.inspect) {
      this.#dueMs.inspect = nowMs + groupTimes.maintainMs
      await this.#inspector.inspect(isKeeper, signal)
    }

    // Read the purge time and the state with no `await` between them: the state must be at least as new as the purge.
    const purgeMs = this.#deps.hooks.purge.dueMs
    const { cid, state } = this.#folder.state

    // The remaining tasks need all blocks of the state to be in groups, and all known manifests to have been read.
    const isGrouped = cid && this.#set.covered?.equals(cid)
    if (!isGrouped || !this.#set.isCurrent) return groupTimes.maintainMs

    // They all give up blocks or locks.
    if (pausesDeletion(this.#deps.membership)) return groupTimes.maintainMs

    if (isKeeper && nowMs >= this.#legacyPins.dueMs) await this.#legacyPins.endIfReplaced(signal)

    if (this.#schedule.isDue({ purgeMs, isKeeper, nowMs })) {
      await this.#compactor.compact(cid, purgeMs, signal)
      return groupTimes.retiredMs
    }

    const isPurging = purgeMs !== undefined
    if (this.locks.mayReview(isPurging)) await this.#reviewLocks(state, isPurging, signal)
    if (isPurging) await this.#finishPurge(purgeMs, signal)

    return await this.#retiredBlocks.releaseDue(isKeeper, signal)
  }

  /**
   * Compares the holders' retention locks with those of the folder's state. This waits until no group has retired
   * blocks, because a newly announced lock would keep those too.
   */
  async #reviewLocks(state: OpaqueState, isPurging: boolean, signal: AbortSignal): Promise<void> {
    const nowMs = this.#deps.clock.monotonicMs()
    if (!isPurging && nowMs < this.#dueMs.locks) return
    if (this.#set.records.values().some(({ group }) => group.retired > 0)) return

    this.#dueMs.locks = nowMs + this.#schedule.pauseMs()
    await this.locks.review(state, { signal })
  }

  /**
   * Finishes a purge once the purged blocks are in no current manifest. Holders may still keep earlier manifests so
   * that a removal can be undone, so this releases those.
   */
  async #finishPurge(purgeMs: number, signal: AbortSignal): Promise<void> {
    const groups = [...this.#set.records]
    if (!this.#schedule.hasCompactedFor(purgeMs)) return
    if (groups.some(([, { group }]) => group.retired > 0)) return

    for (const id of this.#folder.ids) {
      const current = new Map(groups.filter(([key]) => setOfKey(key) === id))
      await this.#deps.history.releaseEarlier(id, current, { signal })
    }
    await this.#deps.hooks.purge.fulfil(purgeMs)
  }
}
