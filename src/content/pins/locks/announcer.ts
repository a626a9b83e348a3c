// Tells the holders of a folder about the locks in its state, through the records of its groups. A new lock covers the
// whole state, so every group gets a notice, unless it is empty or a recent notice covers its current revision. A
// *notice* (notices.ts) asks holders to keep a group's manifest, and so its blocks. A *term* is a lock's mode and
// duration. Governance locks and legal holds are *releasable*: an admin releases them once they have been lifted.
import { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { logged } from '../../../base/failures.ts'
import { eachOf } from '../../../base/parallel.ts'
import { may } from '../../../core/rights.ts'
import { wholeMs } from '../custody/formats.ts'
import type { CustodyHistory } from '../custody/history.ts'
import type { FolderHooks, OpaqueState } from '../folder-set.ts'
import { groupLimits } from '../groups/limits.ts'
import type { LiveSet, LiveSetDeps } from '../groups/live-set.ts'
import { withNotices } from '../groups/record.ts'
import type { GroupPin } from '../pin.ts'
import { isReleasableMode, type Term } from '../retention.ts'
import { announcedRow, announcedStates, type Seen } from './formats.ts'
import { type Announced, addTerm, LockComparison, startOf, type Terms } from './lock-comparison.ts'
import { inForce, type Notice, noticeOf, outlasts, suffices } from './notices.ts'

export type FolderDeps = LiveSetDeps & { hooks: FolderHooks; history: CustodyHistory }

/** Whether a notice of unknown age covers a lock. The age is estimated as the time between their starts. */
function sufficesByDates(notice: Notice, term: Term): boolean {
  const ageMs = Math.abs(startOf(term) - startOf(notice))
  return suffices(notice, ageMs, term)
}

export class LockAnnouncer {
  /** True if, since the last `review`, locks may have been lifted or locked content may have left the groups. */
  isReviewDue = true
  readonly #deps: FolderDeps
  readonly #set: LiveSet
  readonly #row: string
  /** By mode and key, the last notice that this process gave. */
  readonly #ownNotices = new Map<string, Seen>()

  constructor(deps: FolderDeps, set: LiveSet, id: string) {
    this.#deps = deps
    this.#set = set
    this.#row = announcedRow(id)
  }

  /**
   * Announces a state's new locks. All blocks of the state must be in groups. `isAuthor`: no other machine is expected
   * to announce it.
   */
  async announce(
    root: CID,
    state: OpaqueState,
    { isAuthor, signal }: Abortable & { isAuthor: boolean },
  ): Promise<void> {
    const { clock, log } = this.#deps
    const last = this.#lastAnnounced
    if (last?.root === root.toString()) return

    // If a read fails, the locks that were collected before it are still announced.
    const comparison = new LockComparison(this.#deps, this.#set, last)
    let areAllLocksRead = true
    const mayHaveLiftedLock = await comparison.compare(state, { signal }).catch((error: unknown) => {
      signal?.throwIfAborted()
      log.debug(`not all locks of ${root} can be read: ${sentenceOf(error)}`)
      areAllLocksRead = false
      return false
    })

    const terms = comparison.newTerms
    const groups = terms.size > 0 ? [...this.#set.records] : []
    await eachOf(groups, groupLimits.writesAtOnce, async ([key, pin]) => {
      const due = [...terms.values()].filter((term) => !this.#isAnnounced(key, pin, term, isAuthor))
      if (due.length > 0 && pin.group.blocks > 0) await this.#publishNotices(key, pin, due, { signal })
    })

    if (!areAllLocksRead) return
    this.isReviewDue ||= mayHaveLiftedLock

    // `hasLost` stores that a lock may have been lifted. It stays set until a review finds no releasable lock left.
    const hasLost = mayHaveLiftedLock || last?.hasLost === true
    await this.#save({ root: `${root}`, atMs: wholeMs(clock.nowMs()), hasLost })
  }

  /**
   * True if `review` is due and this machine may release locks. In a cluster with restricted roles, a member may have
   * forged the state, so only an admin's purge releases them.
   */
  mayReview(isPurging: boolean): boolean {
    const { rights, self } = this.#deps
    if (!this.isReviewDue || !this.#lastAnnounced?.hasLost) return false

    return may(rights, self, 'releaseCustody') && (isPurging || !rights.isRestricted)
  }

  /**
   * Replaces the governance locks and holds of all groups by those that `state` still has. This reads every lock of the
   * state.
   */
  async review(state: OpaqueState, options: Abortable): Promise<void> {
    const { hooks, history } = this.#deps
    const groups = [...this.#set.records]

    // Give up unless `state` includes the state that each group is based on. Otherwise a notice could be released whose
    // lock is in a state that has not arrived here.
    if (!(await this.#set.refresh(options))) return
    for (const { cid } of [...this.#set.records.values()]) {
      const basis = await this.#set
        .basisOf(CID.parse(cid), options)
        .catch(logged(this.#deps.log, 'read a manifest', options.signal))
      if (!basis || !hooks.includes(state, basis)) return
    }

    const remainingTerms: Terms = new Map()
    for await (const lock of hooks.locks.since(undefined, state, options)) {
      if (isReleasableMode(lock)) addTerm(remainingTerms, lock)
    }
    const hasRemainingLocks = remainingTerms.size > 0

    // In each group's record, mark the releasable notices as over, and add new ones for the locks that remain.
    await eachOf(groups, groupLimits.writesAtOnce, async ([key, pin]) => {
      const releasable = inForce(pin.group.locks).filter(isReleasableMode)
      if (!hasRemainingLocks && releasable.length === 0) return

      const endedNotices = releasable.map((notice) => ({ ...notice, isOver: true }))
      await this.#publishNotices(key, withNotices(pin, endedNotices), [...remainingTerms.values()], options)
    })

    // Then allow the holders to drop the old notices.
    await history.releaseLocks(new Map(groups), { ...options, isReplaced: hasRemainingLocks })
    if (!hasRemainingLocks) await this.#save({ ...this.#lastAnnounced!, hasLost: false })
    this.isReviewDue = false
  }

  /**
   * True if an existing notice covers the lock. An author relies only on its own notices, whose age it has measured.
   * Another machine's governance or hold notice never counts, since it may have been released.
   */
  #isAnnounced(key: string, { group }: GroupPin, term: Term, isAuthor: boolean): boolean {
    const currentNotices = inForce(group.locks).filter(({ revision }) => revision >= group.revision)

    const own = this.#ownNotices.get(`${term.mode} ${key}`)
    if (own && own.notice.revision >= group.revision) {
      // The record must still have this notice, or a later one that locks for at least as long.
      const isInRecord = currentNotices.some((notice) => outlasts(notice, own.notice))
      if (isInRecord && this.#ownNoticeSuffices(own, term)) return true
    }

    if (isAuthor || isReleasableMode(term)) return false
    return currentNotices.some((notice) => sufficesByDates(notice, term))
  }

  /** Whether this process's notice covers a lock. It assumes the greatest age that the notice can have. */
  #ownNoticeSuffices({ notice, sinceMs }: Seen, term: Term): boolean {
    const ageMs = this.#deps.passed.elapsedAtMostMs - sinceMs
    return suffices(notice, ageMs, term)
  }

  async #publishNotices(key: string, pin: GroupPin, terms: readonly Term[], options: Abortable): Promise<void> {
    const { groups, local, passed } = this.#deps
    const sinceMs = passed.elapsedMs

    let issued: Notice[] = []
    // Create the notices from the merged record. It may have notices that this machine has not seen, and a new notice's
    // serial must be higher than all of theirs.
    const change = (merged: GroupPin): GroupPin => {
      issued = terms.map((term) => noticeOf(term, merged.group))
      return withNotices(merged, issued)
    }

    this.#set.note(key, await groups.publish(key, pin, { ...options, change }))
    await local.addNotices(key, issued)
    for (const notice of issued) this.#ownNotices.set(`${notice.mode} ${key}`, { notice, sinceMs })
  }

  get #lastAnnounced(): Announced | undefined {
    const bytes = this.#deps.table.get(this.#row)
    return bytes && announcedStates.decode(bytes)
  }

  async #save(next: Announced): Promise<void> {
    await this.#deps.table.write([{ put: this.#row, value: announcedStates.encode(next) }])
  }
}
