// Finds out whether a folder has lost blocks, and which files they belong to. Naming the files walks the whole map, so
// a result is cached briefly. The result of a slow search is cached for longer, even if the folder changes.
//
// A folder's blocks are replicated in groups. A group's manifest also has a `missing` section, for blocks of the folder
// that could not be found.

import type { CID } from 'multiformats/cid'
import type { LostFiles } from '../../../api/pins.ts'
import type { Abortable } from '../../../base/abort.ts'
import { keyOfBlock } from '../../../core/block.ts'
import { walkBlocks } from '../../../core/walk.ts'
import type { FolderHooks, ReplicatedFolder } from '../folder-set.ts'
import { type GroupState, isDown } from '../verdict.ts'
import { lossesOf } from './availability.ts'
import { groupTimes } from './limits.ts'
import type { LiveSet } from './live-set.ts'

export interface Found {
  lost: LostFiles | undefined
  /**
   * The result may be stale: the folder or its groups have changed since, or a needed block that was missing has
   * reappeared and is in no group yet.
   */
  isOutdated: boolean
}

/** How long a result is reused while nothing changes. */
const unchangedMs = groupTimes.adoptMs

/** The result of a slow search is reused for so long that searching takes about this fraction of the time. */
const timeShare = 1 / 20
/** A longer search counts as having taken this long, which bounds the age of a reused result. */
const countedSearchMsMax = groupTimes.adoptMs

/** A search that takes longer than this counts as slow. */
const slowSearchMs = 50

export class LostFileFinder {
  readonly #folder: ReplicatedFolder
  readonly #hooks: FolderHooks
  readonly #set: LiveSet
  #last: { signature: string; found: Found; atMs: number; tookMs: number } | undefined

  constructor(folder: ReplicatedFolder, hooks: FolderHooks, set: LiveSet) {
    this.#folder = folder
    this.#hooks = hooks
    this.#set = set
  }

  async find(states: readonly GroupState[], options: Abortable): Promise<Found> {
    const { clock, groups } = this.#set.deps
    const damaged = states.filter((state) => isDown(state) || state.pin?.group.missing)
    if (damaged.length === 0) return { lost: undefined, isOutdated: false }

    // A cached result stays valid while the folder's state, the online members and the damaged groups are the same.
    const onlineMembers = groups.here()
    const { cid: root } = this.#folder.state
    const damage = damaged.map((state) => `${state.pin?.cid} ${isDown(state)}`)
    const signature = [root, ...onlineMembers, ...damage].join()
    const atMs = clock.monotonicMs()
    const cached = this.#cached(signature, atMs)
    if (cached) return cached

    // `losses` is undefined if every block is available.
    const losses = await lossesOf(this.#set.deps, states, options)

    // A block that is listed as missing may have become available again.
    const listedAsMissing = this.#set.ungrouped()
    const stillUnavailable = await losses?.absent(listedAsMissing)
    const reappeared = new Set(listedAsMissing.map(keyOfBlock)).difference(new Set(stillUnavailable?.map(keyOfBlock)))

    const found = {
      lost: losses && (await this.#hooks.lostFiles(losses, options)),
      isOutdated: reappeared.size > 0 && (await this.#mayNeed(root, reappeared, options)),
    }

    const tookMs = Math.min(countedSearchMsMax, clock.monotonicMs() - atMs)
    this.#last = { signature, found, atMs, tookMs }
    return found
  }

  /** The last result, if it is recent enough. It is marked as outdated if the signature has changed since. */
  #cached(signature: string, nowMs: number): Found | undefined {
    const last = this.#last
    if (!last) return undefined

    const ageMs = nowMs - last.atMs
    const isSame = last.signature === signature
    if (isSame && ageMs < unchangedMs) return { ...last.found }

    const isTooSoonToSearch = last.tookMs > slowSearchMs && ageMs < last.tookMs / timeShare
    if (!isTooSoonToSearch) return undefined

    return { ...last.found, isOutdated: last.found.isOutdated || !isSame }
  }

  /**
   * True if the state may need one of these blocks. Only a writer removes obsolete blocks from the `missing` section,
   * so a read-only machine can see them there for a long time.
   */
  async #mayNeed(root: CID | undefined, keys: ReadonlySet<string>, options: Abortable): Promise<boolean> {
    let mayNeed = false
    const visit = (cid: CID, kind: string): undefined => {
      mayNeed ||= kind === 'unreadable' || keys.has(keyOfBlock(cid))
    }

    if (root) await walkBlocks(this.#set.deps, root, visit, options)
    return mayNeed
  }
}
