// Decides whether a record could exist although no member that answered a read has it. The members that did not answer
// are called *silent*, and a record's *owners* are the members that should store it. Pure.
import type { PeerId } from '../../core/peer.ts'
import { majorityOf } from './quorum.ts'

export interface Circumstances {
  /** The number of members that a write goes to. */
  copies: number
  silent: ReadonlySet<PeerId>
  /** The silent members that are often off and have no vote. Writes do not rely on them, so they are not counted. */
  asleep: ReadonlySet<PeerId>
  /** The members that answered, but have no records yet. */
  empty: ReadonlySet<PeerId>
  /** True if a copy of some records may have been lost, and not replaced yet. */
  mayLackCopy: boolean
}

/**
 * True if a record of these owners may be on silent members only. That is so if no owner answers. Otherwise it takes
 * two things:
 * 1. Enough members are silent to have every copy. A write goes to `copies` members, with stand-ins for absent owners,
 *    so with three copies, two silent members cannot hide it.
 * 2. No majority of the owners can testify that the record does not exist. If two of three owners answer, and both
 *    have their records, one of them would have it.
 */
export function mayHide(
  owners: readonly PeerId[],
  { copies, silent, asleep, empty, mayLackCopy }: Circumstances,
): boolean {
  const answeringOwners = owners.filter((peer) => !silent.has(peer))
  if (answeringOwners.length === 0) return owners.length > 0

  const silentAwakeCount = silent.size - asleep.size
  if (silentAwakeCount < certainCopiesOf({ copies, mayLackCopy })) return false

  // An empty member has answered, but would lack the record in any case, so its answer proves nothing.
  const awakeOwners = owners.filter((peer) => !asleep.has(peer))
  const witnesses = answeringOwners.filter((peer) => !empty.has(peer))
  return witnesses.length < majorityOf(awakeOwners.length)
}

/**
 * The number of copies that every record is assumed to have. If a copy may be lost, that is one fewer than usual.
 *
 * The exception is a cluster with two copies. A machine that replaces a dead one looks like a member that has lost its
 * disk. If only one copy were assumed then, the single dead machine would make all listings fail.
 */
function certainCopiesOf({ copies, mayLackCopy }: Pick<Circumstances, 'copies' | 'mayLackCopy'>): number {
  return mayLackCopy && copies > 2 ? copies - 1 : copies
}
