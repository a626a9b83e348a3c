// Decides which machines must finish making a folder private before its plain groups are released. A machine withdraws
// its plain head only once its state is proven in the private folder, so a remaining head means that the machine has
// not finished. Pure.

import type { Keeps } from '../../content/pins/folder-set.ts'
import type { PeerId } from '../../core/peer.ts'

export interface Dependant {
  peer: PeerId
  /**
   * How much of the folder the machine stores. Absent for versions of potluck without groups, which keep everything.
   */
  keeps?: Keeps | undefined
  isAway: boolean
  /** The machine has left, or may no longer write, so its changes would not be merged. */
  isExcluded: boolean
}

/**
 * `heads`: the other machines that still have a plain head. `unreached`: the members that did not list their records.
 * `members`: the number of all members. An offline machine that keeps the whole folder is not awaited, since its own
 * store has all its changes. Any other machine's changes may exist only in the groups.
 */
export function awaitedMachines(heads: readonly Dependant[], unreached: readonly PeerId[], members: number): PeerId[] {
  const depending = heads.filter(({ keeps = 'all', isAway, isExcluded }) => {
    const isOfflineWithAll = keeps === 'all' && isAway
    return !isExcluded && !isOfflineWithAll
  })

  // The other side of a partition may have heads and groups that nobody here has seen.
  const unknown = 2 * unreached.length >= members ? unreached : []
  return [...new Set([...depending.map(({ peer }) => peer), ...unknown])].sort()
}
