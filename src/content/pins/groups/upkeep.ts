// The occasional work on a folder's groups: bringing back missing blocks, rewriting groups that no holder can complete,
// compacting groups, and ending the ungrouped pins that an older potluck made. This file decides when each task is due
// and safe, and maintenance.ts rewrites the manifests. `isKeeper` marks the one machine (rank 0 in grouping.ts) that
// does the shared tasks.
//
// A *compaction* removes unused blocks from the groups' manifests (block lists) in two steps: it *retires* them, and
// releases them once no writer can rely on them. A *purge* is a user's request to delete old versions for good.

import { CID } from 'multiformats/cid'
import { sentenceOf } from '../../../base/errors.ts'
import { logged } from '../../../base/failures.ts'
import type { PeerId } from '../../../core/peer.ts'
import { count, flag, message, row, type TypeOf } from '../../../core/shapes.ts'
import { times } from '../../../core/times.ts'
import { PinsError } from '../errors.ts'
import type { OpaqueState, ReplicatedFolder } from '../folder-set.ts'
import { type FolderDeps, LockAnnouncer } from '../locks/announcer.ts'
import { type GroupPin, isTrash, setOfKey } from '../pin.ts'
import type { GroupState } from '../verdict.ts'
import { groupLimits, groupTimes } from './limits.ts'
import type { LiveSet } from './live-set.ts'
import { declareMissing, isSettled, isStuck, releaseRetired, retireUnused } from './maintenance.ts'

const compaction = row('compaction', {
  /** True if content was removed from the state since the last compaction. */
  isDue: flag,
  /** True if a change on this machine removed that content. */
  isOwn: flag,
  /** The size of the index groups after the last compaction. */
  indexBytes: count('size'),
  /** The number of blocks in the state at the last compaction. */
  blocks: count('number of blocks'),
  /** The wall time of the last compaction. It is 0 at first, and 1 if the folder is grouped but was never compacted. */
  atMs: count('time'),
})
type Compaction = TypeOf<typeof compaction>
const rows = message(compaction, {
  refuse: (what) => new PinsError('PIN_INVALID', `invalid compaction record on the disk: ${what}`),
})

/** The value of `Compaction.atMs` for a folder that is grouped, but was never compacted. */
const neverCompactedMs = 1

export class Upkeep {
  readonly locks: LockAnnouncer
  readonly #folder: ReplicatedFolder
  readonly #deps: FolderDeps
  readonly #set: LiveSet
  /** Monotonic times at which each kind of work is due. */
  readonly #dueMs = { recover: 0, probe: 0, inspect: 0, compact: 0, legacy: 0, locks: 0 }
  /** For each group with retired blocks: its manifest, and the monotonic time when that manifest was first seen. */
  readonly #retired = new Map<string, { cid: string; sinceMs: number }>()
  /** By group key, the last manifest whose folder state (`group.subject`) is known to be merged into the local one. */
  readonly #mergedManifests = new Map<string, string>()
  /** The number of consecutive compactions that skipped some group. */
  #skippedPasses = 0
  /** The earliest monotonic time at which a compaction is repeated because it skipped groups. */
  #retryAtMs = 0
  #hasLegacy = false
  /** By key, the manifest that a holder has proven according to the last record received. */
  readonly #provenManifests = new Map<string, string>()
  /** The number of appends to all groups when this process last compacted. */
  #compactedAppends: number | undefined
  #legacyHolders: Promise<PeerId[]> | undefined
  /** The time of the latest purge for which a compaction has run. */
  #compactedPurgeMs: number | undefined
  #attemptedPurgeMs: number | undefined

  constructor(folder: ReplicatedFolder, deps: FolderDeps, set: LiveSet) {
    this.#folder = folder
    this.#deps = deps
    this.#set = set
    this.locks = new LockAnnouncer(deps, set, folder.options.id)

    set.onNoted = (key, { cid, proven, pinRequests }, isNewVersion) => {
      if (isNewVersion) folder.activity?.note()
      if (proven?.length && pinRequests.length > 0) this.#provenManifests.set(key, cid)
      else this.#provenManifests.delete(key)
    }
  }

  /**
   * True if a holder has proven the group's manifest. The merged record may not show that: merging keeps only the
   * proofs common to all values of a revision, and the writer's value has none.
   */
  #hasProof(key: string, { cid, proven }: GroupPin): boolean {
    return Boolean(proven?.length) || this.#provenManifests.get(key) === cid
  }

  /**
   * Call when all blocks of a new state are in groups. Schedules a compaction if content was removed since `before`.
   */
  async covered(state: OpaqueState, before: CID | undefined, isOwn: boolean, signal: AbortSignal): Promise<void> {
    const last = this.#storedCompaction()
    const isScheduled = last.isOwn || (last.isDue && !isOwn && this.#skippedPasses === 0)
    if (isScheduled) return

    if (!before) {
      // The first grouping leaves no garbage, so only record the size of the index groups. Later, without a state to
      // compare with, assume that a change made here has removed content.
      if (last.atMs === 0) await this.#save({ ...last, indexBytes: this.#indexBytes(), atMs: neverCompactedMs })
      else if (isOwn) await this.#save({ ...last, isDue: true, isOwn })
      return
    }

    const hasDropped = await this.#deps.hooks.hasDropped(state, before, { signal }).catch(() => true)
    if (!hasDropped) return

    this.#retryAtMs = 0
    await this.#save({ ...last, isDue: true, isOwn })
  }

  /** True if a missing block has turned up. The whole state is then checked again. */
  async recover(signal: AbortSignal): Promise<boolean> {
    const { readable, groups } = this.#deps
    const nowMs = this.#deps.clock.monotonicMs()
    if (nowMs < this.#dueMs.recover || this.#set.missing.size === 0) return false

    const { here = [], elsewhere = [] } = Object.groupBy(this.#set.ungrouped(), (cid) =>
      readable.has(cid) ? 'here' : 'elsewhere',
    )

    let isFound = false
    for (const cid of here) {
      isFound = await readable.get(cid, { signal }).then(Boolean, () => false)
      if (isFound) break
    }

    if (!isFound && nowMs >= this.#dueMs.probe) {
      this.#dueMs.probe = nowMs + groupTimes.maintainMs + elsewhere.length * groupTimes.compactMsPerBlock
      const { absent } = await groups.probe(elsewhere, { signal })
      isFound = absent.length < elsewhere.length
    }

    if (!isFound) return false

    this.#dueMs.recover = nowMs + this.#compactionPauseMs()
    await this.#set.setCovered(undefined)
    // The next compaction removes the `missing` entries of blocks that are live again, or no longer needed.
    await this.#save({ ...this.#storedCompaction(), isDue: true, isOwn: true })
    return true
  }

  /** Members that hold states of the folder as ungrouped pins. Its first groups go to them, so no data moves. */
  legacyHolders(signal: AbortSignal): Promise<PeerId[]> {
    this.#legacyHolders ??= this.#deps.hooks.legacy.holders({ signal }).catch(() => [])
    return this.#legacyHolders
  }

  /** True if nothing is due before the next change, or the next batch of checks. */
  isSettled(isKeeper: boolean): boolean {
    const { records, missing, unrecorded } = this.#set
    const { isOwn, isDue } = this.#storedCompaction()
    if (missing.size + unrecorded.size > 0) return false
    if (this.#hasLegacy || this.#deps.hooks.purge.dueMs !== undefined) return false
    if (isOwn || (isKeeper && isDue)) return false

    const isFinal = ([key, pin]: [string, GroupPin]): boolean =>
      this.#hasProof(key, pin) && pin.group.retired === 0 && !isTrash(pin)
    return records.entries().every(isFinal)
  }

  /** Returns the delay until the next step, in milliseconds. */
  async step({ isKeeper, signal }: { isKeeper: boolean; signal: AbortSignal }): Promise<number> {
    const nowMs = this.#deps.clock.monotonicMs()
    if (nowMs >= this.#dueMs.inspect) {
      this.#dueMs.inspect = nowMs + groupTimes.maintainMs
      await this.#inspect(isKeeper, signal)
    }

    // Read the purge time and the state with no `await` between them: the state must be at least as new as the purge.
    const purgeMs = this.#deps.hooks.purge.dueMs
    const { cid, state } = this.#folder.state
    if (!cid || !this.#set.covered?.equals(cid) || !this.#set.isCurrent) return groupTimes.maintainMs

    if (isKeeper && nowMs >= this.#dueMs.legacy) await this.#endLegacy(signal)

    const mustCompact = this.#followsPurge(purgeMs) || (nowMs >= this.#dueMs.compact && this.#isCompactionDue(isKeeper))
    if (mustCompact) {
      await this.#compact(cid, purgeMs, signal)
      return groupTimes.retiredMs
    }

    const isPurging = purgeMs !== undefined
    if (this.locks.mayReview(isPurging)) await this.#reviewLocks(state, isPurging, signal)
    if (isPurging) await this.#releaseCustody(purgeMs, signal)

    return await this.#releaseRetired(isKeeper, signal)
  }

  /** Reviews the locks, but only when no group has retired blocks, which a newly announced lock would keep too. */
  async #reviewLocks(state: OpaqueState, isPurging: boolean, signal: AbortSignal): Promise<void> {
    const nowMs = this.#deps.clock.monotonicMs()
    if (!isPurging && nowMs < this.#dueMs.locks) return
    if (this.#set.records.values().some(({ group }) => group.retired > 0)) return

    this.#dueMs.locks = nowMs + this.#compactionPauseMs()
    await this.locks.review(state, { signal })
  }

  /**
   * True if a compaction is due for a purge. The first attempt skips the pause between compactions, which could outlast
   * the purge request.
   */
  #followsPurge(purgeMs: number | undefined): boolean {
    if (purgeMs === undefined || purgeMs === this.#compactedPurgeMs) return false
    return purgeMs !== this.#attemptedPurgeMs || this.#deps.clock.monotonicMs() >= this.#dueMs.compact
  }

  /** Once the purged blocks are in no manifest any more, the holders may free the earlier manifests. */
  async #releaseCustody(purgeMs: number, signal: AbortSignal): Promise<void> {
    const groups = [...this.#set.records]
    if (purgeMs !== this.#compactedPurgeMs || groups.some(([, { group }]) => group.retired > 0)) return

    for (const id of this.#folder.ids) {
      const current = new Map(groups.filter(([key]) => setOfKey(key) === id))
      await this.#deps.history.releaseEarlier(id, current, { signal })
    }
    await this.#deps.hooks.purge.fulfil(purgeMs)
  }

  /** The periodic check of the groups: repairs lost records, and groups that no holder can complete. */
  async #inspect(isKeeper: boolean, signal: AbortSignal): Promise<void> {
    const { groups, local, hooks } = this.#deps
    // Take groups out of the trash that stayed there because the folder was removed and restored while this machine
    // appended.
    if ([...this.#set.records.values()].some(isTrash)) await hooks.restore({ signal })
    if (isKeeper) await this.#joinSubjects(signal)

    const isResponsible = (key: string): boolean => isKeeper || local.get(key)?.isMine === true
    const unproven = [...this.#set.records].filter(
      ([key, pin]) => (!this.#hasProof(key, pin) && isResponsible(key)) || this.#set.unrecorded.has(key),
    )

    const states = await groups.states(new Map(unproven), { signal })
    for (const state of states) {
      await this.#updateRecord(state, signal)
      if (isResponsible(state.key) && isStuck(state)) await declareMissing(this.#set, state.key, { signal })
    }
  }

  async #updateRecord({ key, pin, report, isBehind }: GroupState, signal: AbortSignal): Promise<void> {
    if (report && pin) {
      this.#set.note(key, pin)
      return
    }

    // The group's record, or its last revision, may have been lost with its owners, so publish it again. The holders do
    // that for a proven group.
    if (pin && (isBehind || !pin.proven?.length)) {
      const published = await this.#deps.groups.publish(key, pin, { signal })
      this.#set.note(key, published)
      return
    }

    this.#set.unrecorded.delete(key)
  }

  /**
   * Merges the folder states that the groups name as their `subject`. This recovers a change whose author was lost
   * after grouping it and before any other machine saw the author's head.
   */
  async #joinSubjects(signal: AbortSignal): Promise<void> {
    // Group records are not signed by a writer, so the states of a private folder come from heads alone.
    if (this.#set.isSealed) return

    const { log } = this.#deps
    const { state } = this.#folder
    for (const [key, { cid, group }] of [...this.#set.records]) {
      if (!group.subject || this.#mergedManifests.get(key) === cid) continue

      const basis = await this.#set.basisOf(CID.parse(cid), { signal }).catch(logged(log, 'read a manifest', signal))
      const subject = CID.parse(group.subject)
      if (!basis) continue

      try {
        if (!this.#deps.hooks.includes(state.state, basis)) {
          const { absent } = await this.#deps.groups.probe([subject], { signal })
          if (absent.length > 0) continue

          await state.join(subject, { signal })
        }
        this.#mergedManifests.set(key, cid)
      } catch (error) {
        signal.throwIfAborted()
        log.debug(`the state ${subject} of ${key} is unavailable: ${sentenceOf(error)}`)
      }
    }
  }

  /**
   * True if the folder state for a group's last append is no longer expected to arrive: the append is overdue, and its
   * writer is online or has left. An offline writer may still bring the state.
   */
  #isAbandoned({ label }: GroupPin): boolean {
    const awayMs = label ? this.#deps.presence.awayMs(label.by) : 0
    return this.#isOverdue(label) && (awayMs === 0 || awayMs === Number.POSITIVE_INFINITY)
  }

  /** True if an append was so long ago, in proven time, that its writer's state is no longer waited for. */
  #isOverdue(label: GroupPin['label']): boolean {
    return !label || label.atMs < this.#deps.passed.expiredBeforeMs(times.folderAwayMs)
  }

  async #endLegacy(signal: AbortSignal): Promise<void> {
    const { upgrades, hooks, clock } = this.#deps
    const { state } = this.#folder
    this.#dueMs.legacy = clock.monotonicMs() + groupTimes.adoptMs
    if (upgrades.pending().length > 0) return

    this.#hasLegacy = await hooks.legacy.hasPins({ signal })
    if (!this.#hasLegacy) {
      this.#dueMs.legacy += groupTimes.alignMs
      return
    }

    if (!(await this.#set.makesRedundant({ signal }))) return

    const isAllGrouped = this.#set.ungrouped().length === 0 && this.#set.covered?.equals(state.cid)
    if (isAllGrouped) await hooks.legacy.release({ signal })
  }

  #isCompactionDue(isKeeper: boolean): boolean {
    const { isDue, isOwn, indexBytes, atMs } = this.#storedCompaction()
    if (Math.abs(this.#deps.clock.nowMs() - atMs) < this.#compactionPauseMs()) return false

    if (isKeeper && this.#isSweepDue(atMs)) return true
    if (isOwn) return true
    if (!isKeeper) return false
    if (isDue && this.#deps.clock.monotonicMs() >= this.#retryAtMs) return true

    const hasIndexGrown = this.#indexBytes() > 2 * indexBytes + groupLimits.indexGarbageBytes
    return hasIndexGrown
  }

  /**
   * True if the daily compaction after appends is due. It finds garbage that no change of state reveals: a machine that
   * is behind may append content that the others have already dropped, or never had.
   */
  #isSweepDue(compactedMs: number): boolean {
    if (this.#compactedAppends === this.#countAppends()) return false

    const appendTimes = this.#set.records.values().map(({ label }) => label?.atMs ?? 0)
    const oldestAppendMs = appendTimes.reduce((a, b) => Math.min(a, b), Number.POSITIVE_INFINITY)
    const wasCompacted = compactedMs > neverCompactedMs
    const sinceMs = wasCompacted ? compactedMs : oldestAppendMs
    return this.#deps.clock.nowMs() - sinceMs >= times.folderForgetEveryMs
  }

  #countAppends(): number {
    return this.#set.records.values().reduce((sum, { group }) => sum + group.revision, 0)
  }

  async #compact(root: CID, purgeMs: number | undefined, signal: AbortSignal): Promise<void> {
    this.#attemptedPurgeMs = purgeMs
    const { clock } = this.#deps
    const { state } = this.#folder.state
    this.#dueMs.compact = clock.monotonicMs() + this.#compactionPauseMs()

    const mayDeduplicate = await this.#set.makesRedundant({ signal })
    let isSkipped = false
    const isIncluded = (basis: Uint8Array, pin: GroupPin): boolean => {
      const result = this.#deps.hooks.includes(state, basis) || this.#isAbandoned(pin)
      isSkipped ||= !result
      return result
    }

    const appends = this.#countAppends()
    const blocks = await retireUnused(this.#set, root, { includes: isIncluded, mayDeduplicate, signal })
    if (blocks === undefined) return

    this.#compactedAppends = appends
    this.locks.isReviewDue = true
    if (!isSkipped) this.#compactedPurgeMs = purgeMs

    // Groups with changes that this machine has not merged are left for a later pass, soon at first and then daily.
    this.#skippedPasses = isSkipped ? this.#skippedPasses + 1 : 0
    const backOffMs = this.#compactionPauseMs() * (2 ** this.#skippedPasses - 1)
    this.#retryAtMs = clock.monotonicMs() + Math.min(times.folderForgetEveryMs, backOffMs)

    await this.#save({
      isDue: isSkipped,
      isOwn: false,
      indexBytes: this.#indexBytes(),
      blocks,
      atMs: Math.max(neverCompactedMs, Math.round(clock.nowMs())),
    })
  }

  /** The second step of a compaction, for the groups that have waited long enough. Returns the next step's delay. */
  async #releaseRetired(isKeeper: boolean, signal: AbortSignal): Promise<number> {
    const nowMs = this.#deps.clock.monotonicMs()
    this.#trackRetired(nowMs)
    if (this.#retired.size === 0) return groupTimes.maintainMs

    // The other machines wait longer, so that normally only the keeper rewrites the groups.
    const waitMs = groupTimes.retiredMs * (isKeeper ? 1 : 3)
    const due = [...this.#retired].filter(([, { sinceMs }]) => nowMs - sinceMs >= waitMs)
    const oldestMs = Math.min(...Array.from(this.#retired.values(), ({ sinceMs }) => sinceMs))

    const mayRelease = due.length > 0 && (await this.#hasMergedAllWriters(signal))
    if (!mayRelease) {
      const backOffMs = Math.max(groupTimes.retiredMs, (nowMs - oldestMs) / 2)
      return Math.min(backOffMs, groupTimes.alignMs, groupTimes.maintainMs)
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
   * True if no writer can still rely on a retired block. Such a writer saw the group before the rewrite, and had
   * appended to an index group by then. So the rewritten groups must reach their holders first, and the records read
   * after that must show no change that the local state lacks.
   */
  async #hasMergedAllWriters(signal: AbortSignal): Promise<boolean> {
    const { presence } = this.#deps
    const { others, state } = this.#folder
    // Wait, for up to `folderAwayMs`, for an offline machine that does not store the whole folder. It may be cut off
    // together with some holders, and still rely on retired blocks.
    const isAwaited = (peer: PeerId): boolean => presence.awayMs(peer) > 0 && presence.awayMs(peer) < times.folderAwayMs
    if (others.some(({ peer, keeps = 'all' }) => keeps !== 'all' && isAwaited(peer))) return false

    if (!isSettled(await this.#set.states({ signal }))) return false
    if (!(await this.#set.refresh({ signal }))) return false

    for (const { cid, label, group } of this.#set.records.values()) {
      if (group.kind !== 'index' || this.#isOverdue(label)) continue
      const basis = await this.#set
        .basisOf(CID.parse(cid), { signal })
        .catch(logged(this.#deps.log, 'read a manifest', signal))
      if (!basis || !this.#deps.hooks.includes(state.state, basis)) return false
    }

    return this.#set.isCurrent && this.#set.covered?.equals(state.cid) === true
  }

  #indexBytes(): number {
    const indexGroups = this.#set.records.values().filter(({ group }) => group.kind === 'index')
    return indexGroups.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
  }

  #compactionPauseMs(): number {
    return Math.max(groupTimes.maintainMs, this.#storedCompaction().blocks * groupTimes.compactMsPerBlock)
  }

  #storedCompaction(): Compaction {
    const { table, key } = this.#deps.hooks.compaction
    const bytes = table.get(key)
    return bytes ? rows.decode(bytes) : { isDue: false, isOwn: false, indexBytes: 0, blocks: 0, atMs: 0 }
  }

  async #save(next: Compaction): Promise<void> {
    const { table, key } = this.#deps.hooks.compaction
    await table.write([{ put: key, value: rows.encode(next) }])
  }
}
