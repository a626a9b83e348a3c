// Which machines the plain groups of a converted folder must wait for. Pure.
// A machine withdraws its plain head only when its state is proven in the private folder, so a head means that it is not.
import type { PeerId } from '../../core/peer.ts'
import type { Keeps } from '../../content/pins/folder-set.ts'

export interface Dependant {
  peer: PeerId
  /** Absent in releases without groups, which keep everything. */
  keeps?: Keeps | undefined
  isAway: boolean
  /** It has left, or may no longer write, so its changes would not be merged. */
  isExcluded: boolean
}

/**
 * `heads`: the other machines that have one. `unreached`: members that did not list their records, of `members` in all.
 * An absent machine with the whole folder has all its changes in its own store. Any other may have left them to the groups.
 */
export function awaitedMachines(heads: readonly Dependant[], unreached: readonly PeerId[], members: number): PeerId[] {
  const depending = heads.filter(({ keeps = 'all', isAway, isExcluded }) => !isExcluded && (keeps !== 'all' || !isAway))
  // The other side of a partition may have heads and groups that nobody here has seen.
  const unknown = 2 * unreached.length >= members ? unreached : []
  return [...new Set([...depending.map(({ peer }) => peer), ...unknown])].sort()
}
