// Decides which peers may create, receive and adopt a rotation, the signed replacement of the cluster secret. Pure.
// Without roles, the rotation's own list of members decides. With roles the ledger (the signed history of roles) does,
// so that a machine admitted during a rotation is not left out. A "storage" machine never gets the secret, only the
// network key derived from it. A "role invite" is an invite to a cluster with roles (invite.ts).
import type { PeerId } from '../../../core/peer.ts'
import { may, type Rights } from '../../../core/rights.ts'
import type { Rotation } from './secrets.ts'

type Roles = Pick<Rights, 'hasRoles' | 'roleOf'>

/** The form of a rotation that a peer may receive: with the secret, with only the network key (`storage`), or none. */
export function formFor(roles: Roles, rotation: Rotation, peer: PeerId): 'secret' | 'storage' | undefined {
  if (!roles.hasRoles) return rotation.members.includes(peer) ? 'secret' : undefined
  if (rotation.excluded.includes(peer)) return undefined

  const role = roles.roleOf(peer)
  if (role === undefined) return undefined
  if (role === 'storage') return rotation.roles ? 'storage' : undefined

  // If the rotation lists the peer as storage and our ledger does not, either our ledger or the author's is out of
  // date. Withhold the secret: if the peer was promoted, that causes another rotation anyway.
  return rotation.roles?.storage.includes(peer) ? undefined : 'secret'
}

/** Why `self` must not adopt a rotation; undefined if it may. */
export function refusalOf(roles: Roles, rotation: Rotation, self: PeerId): string | undefined {
  if (!may(roles, rotation.by, 'replaceSecret')) return `${rotation.by}, who made this secret, is not an admin`

  // Only the form for storage machines has a `secretHash`.
  const form = rotation.secretHash ? 'storage' : 'secret'
  return formFor(roles, rotation, self) === form ? undefined : 'this secret is not meant for this peer'
}

/**
 * True if the secret does not match the roles, as after a crash or after concurrent changes by two admins. `isAwaited`
 * means that some machine may still lack the secret, and would refuse it if its author is no longer an admin.
 */
export function needsReplacing(roles: Roles, rotation: Rotation | undefined, isAwaited: boolean): boolean {
  if (!roles.hasRoles) return false
  if (!rotation?.roles) return true
  if (isAwaited && !may(roles, rotation.by, 'replaceSecret')) return true

  const isDemoted = (peer: PeerId): boolean => roles.roleOf(peer) === 'storage'
  const isPromoted = (peer: PeerId): boolean => {
    const role = roles.roleOf(peer)
    return role !== undefined && role !== 'storage'
  }
  return rotation.members.some(isDemoted) || rotation.roles.storage.some(isPromoted)
}

export interface RotateRequest {
  exclude: readonly PeerId[]
  /** Set for a rotation caused by a change of roles. Any other rotation invalidates all role invites. */
  keepsRoleInvites?: boolean
  /** A machine that was just forgotten. It gets no secret, but may connect for a while to learn of its removal. */
  informs?: PeerId | undefined
}

/**
 * The request for a further rotation after `lost` was replaced by `winner`. It repeats the exclusions and the
 * invalidation of role invites that `winner` lacks. Undefined if there is nothing to repeat.
 */
export function leftUndone(lost: Rotation, winner: Rotation): RotateRequest | undefined {
  const recipients = [...winner.members, ...(winner.roles?.storage ?? [])]
  const wereConcurrent = lost.generation === winner.generation
  const exclude = wereConcurrent ? lost.excluded.filter((peer) => recipients.includes(peer)) : []
  // Role invites issued before the generation `ticketsSince` are void, so a higher value invalidates more.
  const keepsRoleInvites = (lost.roles?.ticketsSince ?? 0) <= (winner.roles?.ticketsSince ?? 0)

  if (exclude.length === 0 && keepsRoleInvites) return undefined
  return { exclude, keepsRoleInvites }
}
