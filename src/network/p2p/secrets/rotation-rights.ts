// Who may make, get and take a rotation. Pure. Without roles the rotation's own list of members decides. With roles the
// ledger does, so that a machine which was admitted during a rotation is not left out.
import type { PeerId } from '../../../core/peer.ts'
import { may, type Rights } from '../../../core/rights.ts'
import type { Rotation } from './secrets.ts'

type Roles = Pick<Rights, 'hasRoles' | 'roleOf'>

/** Which form of a rotation a peer may have; undefined for neither. */
export function formFor(roles: Roles, rotation: Rotation, peer: PeerId): 'secret' | 'storage' | undefined {
  if (!roles.hasRoles) return rotation.members.includes(peer) ? 'secret' : undefined
  const role = rotation.excluded.includes(peer) ? undefined : roles.roleOf(peer)
  if (role === 'storage') return rotation.roles && 'storage'
  // Either this ledger or the author's is behind. A promotion is followed by another rotation.
  return role === undefined || rotation.roles?.storage.includes(peer) ? undefined : 'secret'
}

/** Why `self` must not adopt a rotation; undefined if it may. */
export function refusalOf(roles: Roles, rotation: Rotation, self: PeerId): string | undefined {
  if (!may(roles, rotation.by, 'replaceSecret')) return `${rotation.by}, who made this secret, is not an admin`
  const form = rotation.secretHash ? 'storage' : 'secret'
  return formFor(roles, rotation, self) === form ? undefined : 'this secret is not meant for this peer'
}

/**
 * True if the secret does not match the roles, as after a crash or after concurrent changes by two admins. `isAwaited`: some
 * machine may still lack it, and would refuse it if its author is no admin any more.
 */
export function needsReplacing(roles: Roles, rotation: Rotation | undefined, isAwaited: boolean): boolean {
  if (!roles.hasRoles) return false
  if (!rotation?.roles || (isAwaited && !may(roles, rotation.by, 'replaceSecret'))) return true
  const isPromoted = (peer: PeerId): boolean => (roles.roleOf(peer) ?? 'storage') !== 'storage'
  return rotation.members.some((peer) => roles.roleOf(peer) === 'storage') || rotation.roles.storage.some(isPromoted)
}

export interface RotateRequest {
  exclude: readonly PeerId[]
  /** For a rotation that follows from a change of roles. Any other ends all tickets. */
  keepsTickets?: boolean
}

/** What the author of a rotation has to do again after another has replaced it; undefined if nothing. */
export function leftUndone(lost: Rotation, winner: Rotation): RotateRequest | undefined {
  const named = [...winner.members, ...(winner.roles?.storage ?? [])]
  const exclude = lost.generation === winner.generation ? lost.excluded.filter((peer) => named.includes(peer)) : []
  const keepsTickets = (lost.roles?.ticketsSince ?? 0) <= (winner.roles?.ticketsSince ?? 0)
  return exclude.length > 0 || !keepsTickets ? { exclude, keepsTickets } : undefined
}
