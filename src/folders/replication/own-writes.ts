// Releases the roots with which a lean, partial or directory-less machine keeps its own writes. A write is released once its
// blocks are in groups that are pending here, and so keep them, or that have their copies elsewhere.
import type { CID } from 'multiformats/cid'
import { backOffMs } from '../../base/backoff.ts'
import { BlockIndex } from '../../pins/groups/block-index.ts'
import { groupTimes } from '../../pins/groups/limits.ts'
import type { LiveSet } from '../../pins/groups/live-set.ts'
import { isReplicated } from '../../pins/groups/summary.ts'
import { walkBlocks } from '../../pins/groups/walk.ts'
import type { StateRoots } from '../state-roots.ts'

export class OwnWrites {
  readonly #roots: StateRoots
  readonly #set: LiveSet
  /** By the name of a root, the group that it waits for and that group's manifest then. */
  #waiting = new Map<string, { key: string; cid: string | undefined }>()
  #dueMs = Number.NEGATIVE_INFINITY
  #attempts = 0

  constructor(roots: StateRoots, set: LiveSet) {
    this.#roots = roots
    this.#set = set
  }

  /** The state that has these writes must be covered. Returns when to try again. */
  async release(written: ReadonlyMap<string, CID>, signal: AbortSignal): Promise<number> {
    const { clock } = this.#set.deps
    if (written.size === 0) return Number.POSITIVE_INFINITY
    const isNew = [...written.keys()].some((name) => !this.#waiting.has(name))
    if (!this.#set.isCurrent || (!isNew && clock.monotonicMs() < this.#dueMs))
      return Math.max(groupTimes.releaseFirstMs, this.#dueMs - clock.monotonicMs())
    const { weak, missing } = await this.#weakGroups(signal)
    const waiting = new Map<string, { key: string; cid: string | undefined }>()
    for (const [name, root] of weak.size > 0 ? written : []) {
      const before = this.#waiting.get(name)
      const isSame = before && weak.has(before.key) && this.#set.records.get(before.key)?.cid === before.cid
      const key = isSame ? before.key : await this.#reliedOn(root, { weak, missing, signal })
      if (key !== undefined) waiting.set(name, { key, cid: this.#set.records.get(key)?.cid })
    }
    this.#waiting = waiting
    await this.#roots.release([...written.keys()].filter((name) => !waiting.has(name)))
    this.#attempts = waiting.size > 0 ? this.#attempts + 1 : 0
    const waitMs = backOffMs(this.#attempts + 1, {
      firstMs: groupTimes.releaseFirstMs,
      mostMs: groupTimes.releaseMostMs,
    })
    this.#dueMs = clock.monotonicMs() + waitMs
    return waitMs
  }

  /** Groups that lack copies and are not pending here, or that list a block as missing which is here. */
  async #weakGroups(signal: AbortSignal): Promise<{ weak: Set<string>; missing: BlockIndex }> {
    const { local, groups, readable, random } = this.#set.deps
    const relied = new Map(
      [...this.#set.records].filter(([key, pin]) => !local.get(key)?.isPending && pin.group.blocks > 0),
    )
    const states = await groups.states(relied, { signal })
    const weak = new Set(
      states.flatMap((state) =>
        isReplicated(state) && state.pin?.cid === local.get(state.key)?.pin.cid ? [] : [state.key],
      ),
    )
    const missing = new BlockIndex(random)
    for (const entries of this.#set.missing.values())
      for (const { cid } of entries) if (!this.#set.groupOf(cid) && readable.has(cid)) missing.set(cid)
    if (missing.size > 0) weak.add(noGroup)
    return { weak, missing }
  }

  /** A weak group with a block of this write. A block that no group lists is not needed any more. */
  async #reliedOn(
    root: CID,
    { weak, missing, signal }: { weak: ReadonlySet<string>; missing: BlockIndex; signal: AbortSignal },
  ): Promise<string | undefined> {
    const stop = new AbortController()
    let found: string | undefined
    const visit = (cid: CID): undefined => {
      const key = missing.has(cid) ? noGroup : this.#set.groupOf(cid)
      if (key === undefined || !weak.has(key)) return
      found ??= key
      stop.abort()
    }
    await walkBlocks(this.#set.deps, root, visit, { signal: AbortSignal.any([signal, stop.signal]) }).catch(
      (error: unknown) => {
        if (found === undefined) throw error
      },
    )
    return found
  }
}

const noGroup = ''
