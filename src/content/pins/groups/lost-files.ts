// Finds out whether a folder has lost blocks, and which files they belong to. Naming the files walks the whole map, so
// the result is cached (search-cache.ts).
//
// A folder's blocks are replicated in groups. A group's manifest also has a `missing` section, for blocks of the folder
// that could not be found.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { keyOfBlock } from '../../../core/block.ts'
import { walkBlocks } from '../../../core/walk.ts'
import type { FolderHooks, ReplicatedFolder } from '../folder-set.ts'
import { type GroupState, isDown } from '../verdict.ts'
import { lossesOf } from './availability.ts'
import type { LiveSet } from './live-set.ts'
import { type Found, SearchCache } from './search-cache.ts'

export class LostFileFinder {
  readonly #folder: ReplicatedFolder
  readonly #hooks: FolderHooks
  readonly #set: LiveSet
  readonly #cache = new SearchCache()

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
    const startedAtMs = clock.monotonicMs()
    const cached = this.#cache.get(signature, startedAtMs)
    if (cached) return cached

    // `losses` is undefined if every block is available.
    const losses = await lossesOf(this.#set.deps, states, options)

    // A block that a manifest lists as missing, and that no other group has, may have become available again.
    const ungrouped = this.#set.ungrouped()
    const stillUnavailable = (await losses?.absent(ungrouped)) ?? []
    const reappeared = keysOf(ungrouped).difference(keysOf(stillUnavailable))

    const found = {
      lost: losses && (await this.#hooks.lostFiles(losses, options)),
      isOutdated: reappeared.size > 0 && (await this.#mayNeed(root, reappeared, options)),
    }

    this.#cache.set({ signature, found, startedAtMs, tookMs: clock.monotonicMs() - startedAtMs })
    return found
  }

  /**
   * True if the state may need one of these blocks. Only a writer removes obsolete blocks from the `missing` section,
   * so a read-only machine can see them there for a long time.
   */
  async #mayNeed(root: CID | undefined, keys: ReadonlySet<string>, options: Abortable): Promise<boolean> {
    let mayNeed = false
    const visit = (cid: CID, kind: string): undefined => {
      // The links of an unreadable node are unknown, so it may link to any of the blocks.
      mayNeed ||= kind === 'unreadable' || keys.has(keyOfBlock(cid))
    }

    if (root) await walkBlocks(this.#set.deps, root, visit, options)
    return mayNeed
  }
}

function keysOf(cids: readonly CID[]): Set<string> {
  return new Set(cids.map(keyOfBlock))
}
