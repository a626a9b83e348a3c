// The occasional work on a folder's groups: bringing back missing blocks, rewriting groups that no holder can complete,
// compacting groups, and ending the ungrouped (*legacy*) pins that an older potluck made. This file decides when each
// task is safe, and maintenance.ts rewrites the groups. The *keeper* is the one machine that does the shared tasks.
//
// A *group* is a set of blocks that is replicated as a unit, and its *manifest* lists them. The manifest also has a
// *basis*, which identifies the folder state for which blocks were last appended. A *compaction* removes unused blocks
// from the manifests in two steps: it *retires* them, and releases them once no writer can rely on them.
// compaction-schedule.ts decides when one is due. A *purge* is a user's request to delete old versions for good.

import { CID } from 'multiformats/cid'
import { sentenceOf } from '../../../base/errors.ts'
import { logged } from '../../../base/failures.ts'
import type { PeerId } from '../../../core/peer.ts'
import { times } from '../../../core/times.ts'
import type { OpaqueState, ReplicatedFolder } from '../folder-set.ts'
import { type FolderDeps, LockAnnouncer } from '../locks/announcer.ts'
import { type GroupPin, isTrash, setOfKey } from '../pin.ts'
import type { GroupState } from '../verdict.ts'
import { CompactionSchedule, neverCompactedMs, neverGroupedMs } from './compaction-schedule.ts'
import { groupTimes } from './limits.ts'
import type { LiveSet } from './live-set.ts'
import {
  isSettled as areAllProvenOrUnplaceable,
  declareMissing,
  isStuck,
  releaseRetired,
  retireUnused,
} from './maintenance.ts'

export class Upkeep {
  readonly locks: LockAnnouncer
  readonly #folder: ReplicatedFolder
  readonly #deps: FolderDeps
  readonly #set: LiveSet
  readonly #schedule: CompactionSchedule
  /** Monotonic times at which each of the other kinds of work is due. */
  readonly #dueMs = { recover: 0, probe: 0, inspect: 0, legacy: 0, locks: 0 }
  /** For each group with retired blocks: its manifest, and the monotonic time when that manifest was first seen. */
  readonly #retired = new Map<string, { cid: string; sinceMs: number }>()
  /** By group key, the last manifest whose folder state (`group.subject`) is known to be merged into the local one. */
  readonly #mergedManifests = new Map<string, string>()
  /** By key, the manifest that a holder has proven according to the last record received. */
  readonly #provenManifests = new Map<string, string>()
  #hasLegacy = false
  #legacyHolders: Promise<PeerId[]> | undefined

  constructor(folder: ReplicatedFolder, deps: FolderDeps, set: LiveSet) {
    this.#folder = folder
    this.#deps = deps
    this.#set = set
    this.#schedule = new CompactionSchedule(deps, set)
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
   * Call when all blocks of a new state are in groups. Schedules a compaction if content was removed since the state
   * `before`. `isOwn`: this machine has changed the folder since then.
   */
  async covered(state: OpaqueState, before: CID | undefined, isOwn: boolean, signal: AbortSignal): Promise<void> {
    const schedule = this.#schedule
    const stored = schedule.stored()
    if (schedule.isAlreadyScheduled(stored, { isOwn })) return

    if (!before) {
      if (stored.atMs === neverGroupedMs) {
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

    this.#dueMs.recover = nowMs + this.#schedule.pauseMs()
    await this.#set.setCovered(undefined)
    // The next compaction removes the `missing` entries of blocks that are live again, or no longer needed.
    await this.#schedule.save({ ...this.#schedule.stored(), isDue: true, isOwn: true })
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
    const { isOwn, isDue } = this.#schedule.stored()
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

    if (this.#schedule.isDue({ purgeMs, isKeeper, nowMs })) {
      await this.#compact(cid, purgeMs, signal)
      return groupTimes.retiredMs
    }

    const isPurging = purgeMs !== undefined
    if (this.locks.mayReview(isPurging)) await this.#reviewLocks(state, isPurging, signal)
    if (isPurging) await this.#releaseCustody(purgeMs, signal)

    return await this.#releaseRetired(isKeeper, signal)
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
   * that a removal can be undone (*custody*), so this releases those.
   */
  async #releaseCustody(purgeMs: number, signal: AbortSignal): Promise<void> {
    const groups = [...this.#set.records]
    if (!this.#schedule.hasCompactedFor(purgeMs)) return
    if (groups.some(([, { group }]) => group.retired > 0)) return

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
    const needsCheck = ([key, pin]: [string, GroupPin]): boolean => {
      if (!this.#hasProof(key, pin) && isResponsible(key)) return true
      return this.#set.unrecorded.has(key)
    }
    const toCheck = new Map([...this.#set.records].filter(needsCheck))

    const states = await groups.states(toCheck, { signal })
    for (const state of states) {
      await this.#updateRecord(state, signal)
      if (isResponsible(state.key) && isStuck(state)) await declareMissing(this.#set, state.key, { signal })
    }
  }

  /** Takes over the record that a group's coordinator has reported. Without a report, the record may be lost. */
  async #updateRecord({ key, pin, report, isBehind }: GroupState, signal: AbortSignal): Promise<void> {
    if (report && pin) {
      this.#set.note(key, pin)
      return
    }

    // The record, or its last revision, may have been lost with the members that stored it, so publish it again.
    if (pin && (isBehind || !pin.proven?.length)) {
      const published = await this.#deps.groups.publish(key, pin, { signal })
      this.#set.note(key, published)
      return
    }

    // Nothing is left to do here: either no record is known, or the group is proven and its holders publish it again.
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
    const isWriterOnline = awayMs === 0
    const hasWriterLeft = awayMs === Number.POSITIVE_INFINITY
    return this.#isOverdue(label) && (isWriterOnline || hasWriterLeft)
  }

  /** True if a group's last append, which its `label` dates, is older than `folderAwayMs`, even if clocks jumped. */
  #isOverdue(label: GroupPin['label']): boolean {
    return !label || label.atMs < this.#deps.passed.expiredBeforeMs(times.folderAwayMs)
  }

  /** Ends the legacy pins once all members support groups, and the groups have the whole state and all their copies. */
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

  /** The first step of a compaction: retires the blocks that the state `root` does not use. */
  async #compact(root: CID, purgeMs: number | undefined, signal: AbortSignal): Promise<void> {
    const schedule = this.#schedule
    const { state } = this.#folder.state
    schedule.noteBegun(purgeMs)

    const mayDeduplicate = await this.#set.makesRedundant({ signal })

    // Skip a group that was appended to for a change which has not been merged here: its new blocks would look unused.
    let hasSkippedGroups = false
    const mayCompact = (basis: Uint8Array, pin: GroupPin): boolean => {
      if (this.#deps.hooks.includes(state, basis) || this.#isAbandoned(pin)) return true

      hasSkippedGroups = true
      return false
    }

    const appends = schedule.countAppends()
    const blocks = await retireUnused(this.#set, root, { includes: mayCompact, mayDeduplicate, signal })
    if (blocks === undefined) return

    this.locks.isReviewDue = true
    await schedule.save(schedule.noteFinished({ purgeMs, appends, blocks, hasSkippedGroups }))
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
   * it in a new state, without appending it again. But that writer has appended the state's nodes to a group of the
   * kind `index`, so the basis of that group reveals its change. The order of the checks matters:
   *
   * 1. The manifests with the retired blocks have reached their holders.
   * 2. The groups' records are read again.
   * 3. The local state includes the basis of every index group, and all its blocks are in groups.
   */
  async #hasMergedAllWriters(signal: AbortSignal): Promise<boolean> {
    const { presence } = this.#deps
    const { others, state } = this.#folder
    // Wait, for up to `folderAwayMs`, for an offline machine that does not store the whole folder. It may be cut off
    // together with some holders, and still rely on retired blocks.
    const isAwaited = (peer: PeerId): boolean => presence.awayMs(peer) > 0 && presence.awayMs(peer) < times.folderAwayMs
    if (others.some(({ peer, keeps = 'all' }) => keeps !== 'all' && isAwaited(peer))) return false

    const states = await this.#set.states({ signal })
    if (!areAllProvenOrUnplaceable(states)) return false

    const hasAllRecords = await this.#set.refresh({ signal })
    if (!hasAllRecords) return false

    for (const { cid, label, group } of this.#set.records.values()) {
      if (group.kind !== 'index' || this.#isOverdue(label)) continue

      const basis = await this.#set
        .basisOf(CID.parse(cid), { signal })
        .catch(logged(this.#deps.log, 'read a manifest', signal))
      if (!basis || !this.#deps.hooks.includes(state.state, basis)) return false
    }

    return this.#set.isCurrent && this.#set.covered?.equals(state.cid) === true
  }
}
