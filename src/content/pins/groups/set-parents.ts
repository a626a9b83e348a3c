// Checks that a set of groups still belongs to its parent pin (see pin-sets.ts). It restores a parent whose record was
// lost, and ends a set whose parent was deleted or has moved on to another set.

import { CID } from 'multiformats/cid'
import { Inconclusive } from '../../../core/inconclusive.ts'
import { type GroupPin, keysOfSet, type Pin, pinKey, pinOf, withoutRequests } from '../pin.ts'
import { byHolders } from '../safety/deletion.ts'
import type { GroupSet } from './record.ts'
import type { PinSetsDeps, SetOperations } from './set-operations.ts'
import { parentOf } from './set-records.ts'

export class SetParents {
  readonly #deps: PinSetsDeps
  readonly #sets: SetOperations

  constructor(deps: PinSetsDeps, sets: SetOperations) {
    this.#deps = deps
    this.#sets = sets
  }

  /**
   * Compares the set of `groupPin` with its parent's record. That record may be lost or deleted, may have been
   * rewritten by an older potluck that knows no sets, or may name a newer set.
   */
  async check(groupPin: GroupPin, signal: AbortSignal): Promise<void> {
    const { records, groups, presence } = this.#deps
    const set = groupPin.group.set!
    const parentKey = pinKey(CID.parse(groupPin.group.subject!))

    // Act only on a reliable read. The parent counts as missing only if all the owners that were wanted have answered.
    const record = await records.get(parentKey, { ownersOnly: true, signal })
    if (record instanceof Inconclusive) return
    const parent = pinOf(record)
    const mayBeOutOfReach = !parent && record.acks < record.wanted
    if (record.stale || mayBeOutOfReach) return

    // The record has no trace of the parent, not even of a deletion. It was lost, so restore it from the group.
    if (!parent && record.siblings.length === 0) {
      await groups.update(parentKey, (stored) => stored ?? parentOf(groupPin), { signal })
      return
    }

    // If the record was deleted, a holder has restored this group after the parent ended, so end the set. But first
    // wait until the requesting machines have delivered their writes, which may include a new add of the pin.
    if (!parent) {
      const isDeleted = record.siblings.every(({ value }) => !value)
      const isFinal = isDeleted && groupPin.pinRequests.every(({ by }) => presence.isCaughtUp(by))
      if (isFinal) await this.#endSet(set, signal)
      return
    }

    if (parent.set?.id === set.id) return

    // The parent names another set, or none. This set is needed until another one has proven copies of all its groups.
    // `areJustified` checks those proofs. It is false for an empty list, so without another set, this one stays.
    const otherGroups = parent.set ? await this.#sets.states(parent.set, { signal }) : []
    const isReplaced = await groups.areJustified(otherGroups.map(byHolders), { signal })
    if (isReplaced) await this.#endSet(set, signal)
    else await this.#sets.align(parent, set, { signal })
  }

  /** Ends all pin requests of a set's groups. */
  #endSet(set: GroupSet, signal: AbortSignal): Promise<void> {
    const { groups, time } = this.#deps
    const endAllRequests = (groupPin: GroupPin): Pin => withoutRequests(groupPin, () => true, time.nowMs())

    return groups.updateAll(keysOfSet(set), endAllRequests, { signal })
  }
}
