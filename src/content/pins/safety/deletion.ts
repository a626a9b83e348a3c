// When a copy may be deleted because other copies exist. Pure. A proof counts only if its machine has answered just
// now, so a copy on an absent machine never justifies a deletion, even before the failure detector has noticed the
// absence.
import type { PeerId } from '../../../core/peer.ts'
import { copiesOf } from '../pin.ts'
import { type GroupState, holdersOf } from '../verdict.ts'

/** The evidence for one deletion. */
export interface Justification {
  /** Machines that have proven a copy which stays. */
  provers: readonly PeerId[]
  needed: number
}

/** `answering`: machines that have just answered, and are not checking their copies for damage. */
export function isJustified({ provers, needed }: Justification, answering: ReadonlySet<PeerId>): boolean {
  const answeringProvers = new Set(provers.filter((peer) => answering.has(peer)))
  return answeringProvers.size >= Math.max(1, needed)
}

/**
 * The evidence for deleting an extra copy of a group, such as its writer's. It needs as many holders as are wanted and
 * possible.
 */
export function byHolders(state: GroupState): Justification {
  const { pin, report } = state
  if (!pin) return { provers: [], needed: 0 }
  return { provers: holdersOf(state), needed: Math.min(copiesOf(pin), report?.possible ?? 0) }
}

/**
 * The evidence for deleting a user's file. This machine's store does not count as proof, because the file may be the
 * only source for repairing it. `isHolder`: the store is one of the wanted copies, so one fewer is needed elsewhere.
 */
export function byOtherHolders(state: GroupState, self: PeerId, isHolder: boolean): Justification {
  const { provers, needed } = byHolders(state)
  const otherProvers = provers.filter((peer) => peer !== self)
  return { provers: otherProvers, needed: isHolder ? needed - 1 : needed }
}
