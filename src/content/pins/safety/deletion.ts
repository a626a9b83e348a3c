// When a copy may be deleted because other copies exist. Pure. A proof counts only if its machine has answered just now, so a copy
// on an absent machine never justifies a deletion, even before the failure detector has noticed the absence.
import type { PeerId } from '../../../core/peer.ts'
import { copiesOf } from '../pin.ts'
import { spreadOf } from './tolerance.ts'
import { type GroupState, holdersOf } from './verdict.ts'

/** The case for one deletion. */
export interface Justification {
  /** Machines that have proven a copy which stays. */
  provers: readonly PeerId[]
  needed: number
}

/** `answering`: machines that have just answered, and are not checking their copies for damage. */
export function isJustified({ provers, needed }: Justification, answering: ReadonlySet<PeerId>): boolean {
  return spreadOf([provers.filter((peer) => answering.has(peer))]) >= Math.max(1, needed)
}

/** For an extra copy of a group, such as its writer's: the holders must be as many as are wanted and possible. */
export function byHolders(state: GroupState): Justification {
  const { pin, report } = state
  return { provers: pin ? holdersOf(state) : [], needed: Math.min(pin ? copiesOf(pin) : 0, report?.possible ?? 0) }
}

/** For a user's file, which may be all that can repair this machine's store. `isHolder`: that store is one of the wanted copies. */
export function byOtherHolders(state: GroupState, self: PeerId, isHolder: boolean): Justification {
  const { provers, needed } = byHolders(state)
  return { provers: provers.filter((peer) => peer !== self), needed: needed - Number(isHolder) }
}
