// The first step of a *compaction*, which removes unused blocks from a folder's groups: it marks them as *retired* in
// the groups' manifests (block lists). retired-blocks.ts releases them later, and compaction-schedule.ts has the
// timing.

import type { CID } from 'multiformats/cid'
import { times } from '../../../core/times.ts'
import type { OpaqueState, ReplicatedFolder } from '../folder-set.ts'
import type { FolderDeps, LockAnnouncer } from '../locks/announcer.ts'
import type { GroupPin } from '../pin.ts'
import { type CompactionSchedule, neverCompactedMs, neverGroupedMs } from './compaction-schedule.ts'
import type { LiveSet } from './live-set.ts'
import { retireUnused } from './manifest-rewrites.ts'

export class Compactor {
  readonly #folder: ReplicatedFolder
  readonly #deps: FolderDeps
  readonly #set: LiveSet
  readonly #schedule: CompactionSchedule
  readonly #locks: LockAnnouncer

  constructor(
    folder: ReplicatedFolder,
    deps: FolderDeps,
    set: LiveSet,
    schedule: CompactionSchedule,
    locks: LockAnnouncer,
  ) {
    this.#folder = folder
    this.#deps = deps
    this.#set = set
    this.#schedule = schedule
    this.#locks = locks
  }

  /** Schedules a compaction if `state` lacks content that `before` had. `isOwn`: this machine made a change. */
  async scheduleIfShrunk(
    state: OpaqueState,
    before: CID | undefined,
    isOwn: boolean,
    signal: AbortSignal,
  ): Promise<void> {
    const schedule = this.#schedule
    const stored = schedule.stored()
    if (schedule.isAlreadyScheduled(stored, { isOwn })) return

    if (!before) {
      const isFirstGrouping = stored.atMs === neverGroupedMs
      if (isFirstGrouping) {
        // The first grouping leaves no garbage, so only record the size of the index groups.
        await schedule.save({ ...stored, indexBytes: schedule.indexBytes(), atMs: neverCompactedMs })
      } else if (isOwn) {
        // There is no state to compare with, so assume that the change has removed content.
        await schedule.save({ ...stored, isDue: true, isOwn })
      }
      return
    }

    const hasDropped = await this.#deps.hooks.hasDropped(state, before, { signal }).catch(() => true)
    if (!hasDropped) return

    schedule.endRetryDelay()
    await schedule.save({ ...stored, isDue: true, isOwn })
  }

  /** Retires the blocks that the state `root` does not use. `purgeMs` is the time of the pending purge, if any. */
  async compact(root: CID, purgeMs: number | undefined, signal: AbortSignal): Promise<void> {
    const schedule = this.#schedule
    const { state } = this.#folder.state
    schedule.noteBegun(purgeMs)

    // A block that two groups list may be dropped from one of them only if all groups have their copies.
    const mayDeduplicate = await this.#set.makesRedundant({ signal })

    // Skip a group that was appended to for a change which has not been merged here: its new blocks would look unused.
    // A manifest's `basis` identifies the folder state for which blocks were last appended.
    let hasSkippedGroups = false
    const mayCompact = (basis: Uint8Array, pin: GroupPin): boolean => {
      if (this.#deps.hooks.includes(state, basis) || this.#isAbandoned(pin)) return true

      hasSkippedGroups = true
      return false
    }

    const appends = schedule.countAppends()
    const blocks = await retireUnused(this.#set, root, { includes: mayCompact, mayDeduplicate, signal })
    if (blocks === undefined) return

    this.#locks.isReviewDue = true
    await schedule.save(schedule.noteFinished({ purgeMs, appends, blocks, hasSkippedGroups }))
  }

  /**
   * True if the folder state for a group's last append is no longer expected to arrive: the append is overdue, and its
   * writer is online or has left. An offline writer may still bring the state.
   */
  #isAbandoned({ label }: GroupPin): boolean {
    const awayMs = label ? this.#deps.presence.awayMs(label.by) : 0
    const isWriterOnline = awayMs === 0
    const hasWriterLeft = awayMs === Number.POSITIVE_INFINITY
    return isAppendOverdue(this.#deps, label) && (isWriterOnline || hasWriterLeft)
  }
}

/** True if a group's last append, which its `label` dates, is older than `folderAwayMs`, even if clocks jumped. */
export function isAppendOverdue({ passed }: Pick<FolderDeps, 'passed'>, label: GroupPin['label']): boolean {
  return !label || label.atMs < passed.expiredBeforeMs(times.folderAwayMs)
}
