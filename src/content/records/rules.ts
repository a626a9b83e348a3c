// The rules that decide which writes are kept and which members must store them. They are injectable so that a test can
// break one and verify that the checkers notice. All are pure, and production always uses `realRules`.

import type { PeerId } from '../../core/peer.ts'
import { type Dot, issue, merge, type SiblingSet, type StoreId, type Write } from './version.ts'

export interface Rules {
  /** Merges two sibling sets of one key. */
  merge(a: SiblingSet, b: SiblingSet): SiblingSet
  /** The set after a new write. */
  issue(set: SiblingSet, write: Write, dot: Dot): SiblingSet
  /** The dot of the next write. */
  nextDot(now: { store: StoreId; generation: number; lastCount: number; set: SiblingSet }): Dot
  /**
   * The owner sets in which a call needs a quorum, given the owners in the current ring and in earlier rings whose
   * records are still moving.
   */
  groups(present: readonly PeerId[], earlier: readonly (readonly PeerId[])[]): readonly (readonly PeerId[])[]
  /** The owners that must confirm that they store a whole partition before it is deleted here. */
  confirmers(owners: readonly PeerId[]): readonly PeerId[]
  /** How many of a key's voters a strict operation needs. */
  votesNeeded(voters: number): number
}

export const realRules: Rules = {
  merge,
  issue,
  votesNeeded: (voters) => Math.floor(voters / 2) + 1,

  // The counter is shared by all keys of the store, so no count repeats even if a key's row is deleted. After handing a
  // partition off, a store no longer knows which of its dots are current there. It therefore writes to that partition
  // under a new ID, made by appending the generation (the number of hand-offs).
  nextDot({ store, generation, lastCount }) {
    return { store: generation === 0 ? store : `${store}~${generation}`, count: lastCount + 1 }
  },

  groups(present, earlier) {
    const groups = [present]
    for (const owners of earlier) {
      const isListed = groups.some((group) => sameOwners(group, owners))
      if (!isListed) groups.push(owners)
    }
    return groups
  },

  confirmers(owners) {
    return owners
  },
}

function sameOwners(a: readonly PeerId[], b: readonly PeerId[]): boolean {
  return a.length === b.length && a.every((owner) => b.includes(owner))
}
