// The second step of a compaction: releases the blocks that compactor.ts has marked as *retired* in the manifests
// (block lists) of a folder's groups. It waits until no machine that writes to the folder can still rely on them.

import { CID } from 'multiformats/cid'
import { logged } from '../../../base/failures.ts'
import type { PeerId } from '../../../core/peer.ts'
import { times } from '../../../core/times.ts'
import type { ReplicatedFolder } from '../folder-set.ts'
import type { FolderDeps } from '../locks/announcer.ts'
import { isAppendOverdue } from './compactor.ts'
import { groupTimes } from './limits.ts'
import type { LiveSet } from './live-set.ts'
import { isSettled as areAllProvenOrUnplaceable, releaseRetired } from './manifest-rewrites.ts'

export class RetiredBlocks {
  readonly #folder: ReplicatedFolder
  readonly #deps: FolderDeps
  readonly #set: LiveSet
  /** For each group with retired blocks: its manifest, and the monotonic time when that manifest was first seen. */
  readonly #retired = new Map<string, { cid: string; sinceMs: number }>()

  constructor(folder: ReplicatedFolder, deps: FolderDeps, set: LiveSet) {
    this.#folder = folder
    this.#deps = deps
    this.#set = set
  }

  /** Releases the retired blocks of the groups that have waited long enough. Returns the delay until the next call. */
  async releaseDue(isKeeper: boolean, signal: AbortSignal): Promise<number> {
    const nowMs = this.#deps.clock.monotonicMs()
    this.#trackRetired(nowMs)
    if (this.#retired.size === 0) return groupTimes.maintainMs

    // The other machines wait longer, so that normally only the keeper rewrites the groups.
    const waitMs = groupTimes.retiredMs * (isKeeper ? 1 : 3)
    const due = [...this.#retired].filter(([, { sinceMs }]) => nowMs - sinceMs >= waitMs)
    const oldestMs = Math.min(...Array.from(this.#retired.values(), ({ sinceMs }) => sinceMs))

    const mayRelease = due.length > 0 && (await this.#hasMergedAllWriters(signal))
    if (!mayRelease) {
      // Try again after half the time that has been waited so far, but no later than the periodic checks.
      const backOffMs = Math.max(groupTimes.retiredMs, (nowMs - oldestMs) / 2)
      const periodicCheckMs = Math.min(groupTimes.alignMs, groupTimes.maintainMs)
      return Math.min(backOffMs, periodicCheckMs)
    }

    const unchanged = due.filter(([key, { cid }]) => this.#set.records.get(key)?.cid === cid)
    const keys = unchanged.map(([key]) => key)
    await releaseRetired(this.#set, keys, { signal })
    return groupTimes.maintainMs
  }

  /** Updates `#retired`. The wait of a group begins again whenever its manifest changes. */
  #trackRetired(nowMs: number): void {
    for (const [key, seen] of this.#retired) {
      if (this.#set.records.get(key)?.cid !== seen.cid) this.#retired.delete(key)
    }

    for (const [key, { cid, group }] of this.#set.records) {
      if (group.retired > 0 && !this.#retired.has(key)) this.#retired.set(key, { cid, sinceMs: nowMs })
    }
  }

  /**
   * True if no writer can still rely on a retired block. A writer that saw a block before it was retired may have used
   * it in a new state, without appending it again. Such a state can be detected: its writer has appended the state's
   * nodes to a group of the kind `index`, and that group's `basis` identifies the state. The order of the checks
   * matters.
   */
  async #hasMergedAllWriters(signal: AbortSignal): Promise<boolean> {
    const { presence } = this.#deps
    const { others, state: shared } = this.#folder

    // Wait, for up to `folderAwayMs`, for an offline machine that does not store the whole folder. It may be cut off
    // together with some holders, and still rely on retired blocks.
    const isAwaited = (peer: PeerId): boolean => presence.awayMs(peer) > 0 && presence.awayMs(peer) < times.folderAwayMs
    if (others.some(({ peer, keeps = 'all' }) => keeps !== 'all' && isAwaited(peer))) return false

    // 1. The manifests with the retired blocks have reached their holders.
    const states = await this.#set.states({ signal })
    if (!areAllProvenOrUnplaceable(states)) return false

    // 2. The groups' records are up to date.
    const hasAllRecords = await this.#set.refresh({ signal })
    if (!hasAllRecords) return false

    // 3. The local state includes the basis of every index group.
    for (const { cid, label, group } of this.#set.records.values()) {
      if (group.kind !== 'index' || isAppendOverdue(this.#deps, label)) continue

      const basis = await this.#set
        .basisOf(CID.parse(cid), { signal })
        .catch(logged(this.#deps.log, 'read a manifest', signal))
      if (!basis || !this.#deps.hooks.includes(shared.state, basis)) return false
    }

    // 4. All blocks of the local state are in groups.
    return this.#set.isCurrent && this.#set.covered?.equals(shared.cid) === true
  }
}
