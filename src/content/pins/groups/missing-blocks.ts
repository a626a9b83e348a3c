// Looks for the blocks of a folder that its groups list as missing, because no machine had them. Such a block turns up
// when, for example, a machine that has it comes back online.

import type { FolderDeps } from '../locks/announcer.ts'
import type { CompactionSchedule } from './compaction-schedule.ts'
import { groupTimes } from './limits.ts'
import type { LiveSet } from './live-set.ts'

export class MissingBlocks {
  readonly #deps: FolderDeps
  readonly #set: LiveSet
  readonly #schedule: CompactionSchedule
  /** Monotonic time. A find makes the caller check the whole state, so the next search waits until then. */
  #searchDueMs = 0
  /** The monotonic time at which the other members may be asked again. */
  #probeDueMs = 0

  constructor(deps: FolderDeps, set: LiveSet, schedule: CompactionSchedule) {
    this.#deps = deps
    this.#set = set
    this.#schedule = schedule
  }

  /** True if a missing block has turned up. The whole state is then checked again. */
  async search(signal: AbortSignal): Promise<boolean> {
    const { readable, groups } = this.#deps
    const nowMs = this.#deps.clock.monotonicMs()
    if (nowMs < this.#searchDueMs || this.#set.missing.size === 0) return false

    const { here = [], elsewhere = [] } = Object.groupBy(this.#set.ungrouped(), (cid) =>
      readable.has(cid) ? 'here' : 'elsewhere',
    )

    // A block that is stored here counts only if it can really be read.
    let isFound = false
    for (const cid of here) {
      isFound = await readable.get(cid, { signal }).then(Boolean, () => false)
      if (isFound) break
    }

    if (!isFound && nowMs >= this.#probeDueMs) {
      this.#probeDueMs = nowMs + groupTimes.maintainMs + elsewhere.length * groupTimes.compactMsPerBlock
      const { absent } = await groups.probe(elsewhere, { signal })
      isFound = absent.length < elsewhere.length
    }

    if (!isFound) return false

    this.#searchDueMs = nowMs + this.#schedule.pauseMs()

    // Forget that the state is in the groups, so that it is checked again and the block is appended.
    await this.#set.setCovered(undefined)
    // The next compaction removes the `missing` entries of blocks that are live again, or no longer needed.
    await this.#schedule.save({ ...this.#schedule.stored(), isDue: true, isOwn: true })
    return true
  }
}
