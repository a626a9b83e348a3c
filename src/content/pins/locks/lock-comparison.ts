// Finds the locks of a folder's state that have yet to be announced (announcer.ts), by comparing it with the last
// announced state. A *term* is a lock's mode and duration. Governance locks and legal holds are *releasable*.
import { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import type { FolderHooks, OpaqueState, StateLock } from '../folder-set.ts'
import type { LiveSet, LiveSetDeps } from '../groups/live-set.ts'
import { isReleasableMode, type Term } from '../retention.ts'
import type { announcedStates } from './formats.ts'
import { lockTimes } from './limits.ts'
import { inForce, longerOf, type Notice, slackOf } from './notices.ts'

export type Announced = ReturnType<typeof announcedStates.decode>
/** The longest term of each mode. */
export type Terms = Map<Term['mode'], Term>

export const startOf = ({ untilMs, forMs }: Pick<Term, 'untilMs' | 'forMs'>): number => untilMs - forMs

export function addTerm(terms: Terms, term: Term): void {
  const longest = terms.get(term.mode) ?? term
  terms.set(term.mode, longerOf(longest, term))
}

type Deps = Pick<LiveSetDeps, 'clock'> & { hooks: FolderHooks }

export class LockComparison {
  /** The terms of the new locks. If `compare` fails, these are the ones that it has found until then. */
  readonly newTerms: Terms = new Map()
  readonly #deps: Deps
  readonly #set: LiveSet
  readonly #last: Announced | undefined

  constructor(deps: Deps, set: LiveSet, last: Announced | undefined) {
    this.#deps = deps
    this.#set = set
    this.#last = last
  }

  /** Fills `newTerms`. Returns true if a releasable lock may have been lifted since the last announced state. */
  async compare(state: OpaqueState, options: Abortable): Promise<boolean> {
    const last = this.#last
    const { hooks } = this.#deps
    const existingNotices = [...this.#set.records.values()].flatMap(({ group }) => group.locks ?? [])
    const hasReleasable = inForce(existingNotices).some(isReleasableMode)

    try {
      const before = last && (await hooks.locks.stateAt(CID.parse(last.root), options))
      if (before) {
        for await (const lock of hooks.locks.since(before, state, options)) addTerm(this.newTerms, lock)
        if (!hasReleasable) return false

        return await this.#hasLiftedLock(before, state, options)
      }
    } catch {
      // The earlier state is unreadable, usually because it was garbage collected. Continue without it.
      options.signal?.throwIfAborted()
    }

    // With nothing to compare with, any releasable lock may have been lifted.
    await this.#collectAllLocks(state, existingNotices, options)
    return hasReleasable
  }

  /** True if `before` has a releasable lock that `state` lacks. */
  async #hasLiftedLock(before: OpaqueState, state: OpaqueState, options: Abortable): Promise<boolean> {
    // With the states swapped, this lists the locks that have gone.
    for await (const lock of this.#deps.hooks.locks.since(state, before, options)) {
      if (isReleasableMode(lock)) return true
    }
    return false
  }

  /**
   * Adds the locks of a state to `newTerms`, if there is no earlier state to compare with. Skips old locks that a notice
   * already covers, because announcing them again would restart their period.
   */
  async #collectAllLocks(state: OpaqueState, existingNotices: readonly Notice[], options: Abortable): Promise<void> {
    const last = this.#last
    const { hooks, clock } = this.#deps

    const longestNotices: Terms = new Map()
    for (const notice of existingNotices) addTerm(longestNotices, notice)

    // A lock is old if it began well before both the last announcement and the present.
    const nowMs = clock.nowMs()
    const referenceMs = last ? Math.min(last.atMs, nowMs) : nowMs
    const oldBeforeMs = referenceMs - lockTimes.recentMs

    const isOldAndCovered = (lock: StateLock): boolean => {
      const notice = longestNotices.get(lock.mode)
      if (lock.mode === 'hold' || !notice) return false

      // Holders keep the content a little longer than a notice asks for.
      const coveredUntilMs = notice.untilMs + slackOf(notice.forMs)
      return startOf(lock) < oldBeforeMs && lock.untilMs <= coveredUntilMs
    }

    for await (const lock of hooks.locks.since(undefined, state, options)) {
      if (!isOldAndCovered(lock)) addTerm(this.newTerms, lock)
    }
  }
}
