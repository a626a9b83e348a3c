// Decides whether a role invite can be redeemed, and which role the machine gets. These are
// pure functions. A machine's standing is its role, or 'left' or 'forgotten'.
import type { PeerId } from '../../../core/peer.ts'
import { type Role, roles } from '../../../core/rights.ts'
import type { Standing } from '../../../network/rights/statement.ts'

export interface IssuedRoleInvite {
  role: Role
  /** True if the admin gave `role` explicitly. Undefined in role invites of 0.3.0 and earlier. */
  namesRole?: boolean | undefined
  /** This time and `expiresMs` are by the issuer's wall clock. */
  issuedMs: number
  expiresMs: number | undefined
  once: boolean
  /** The IDs of the private folders that it grants. Such a role invite is for one use. */
  folders?: readonly string[] | undefined
  /** The generation of the cluster secret when the role invite was issued. */
  generation: number
  /** For a single-use role invite, the machine that used it. Only that machine may retry. */
  usedBy: PeerId | undefined
  /** True once a redemption of a single-use role invite has been completed. */
  isAssigned: boolean
}

export const refusals = ['unknown', 'expired', 'used', 'rotated', 'no admin', 'forgotten', 'full', 'storage'] as const
export type Refusal = (typeof refusals)[number]

export interface IssuerState {
  nowMs: number
  /** The oldest generation of the cluster secret whose role invites are still valid. */
  ticketsSince: number
}

/** Why no further machine can redeem a role invite; undefined while it is valid. */
export function endOf(invite: IssuedRoleInvite, { nowMs, ticketsSince }: IssuerState): Refusal | undefined {
  if (invite.usedBy !== undefined) return 'used'
  if (nowMs >= (invite.expiresMs ?? Number.POSITIVE_INFINITY)) return 'expired'
  return invite.generation < ticketsSince ? 'rotated' : undefined
}

/**
 * Returns the machine's role after the redemption, or a refusal. A role invite never lowers an existing role, and
 * raises it only if the admin chose the invite's role explicitly. A retry never restores a role that was changed since.
 */
export function decideRedemption(
  invite: IssuedRoleInvite,
  { peer, standing }: { peer: PeerId; standing: Standing | undefined },
  issuer: IssuerState,
): { role: Role } | { refusal: Refusal } {
  const isRetry = invite.usedBy === peer
  const unusedByPeer = isRetry ? { ...invite, usedBy: undefined } : invite
  const endReason = endOf(unusedByPeer, issuer)
  if (endReason) return { refusal: endReason }

  if (standing === 'forgotten') return { refusal: isRetry ? 'used' : 'forgotten' }
  if (standing === 'storage' && invite.folders) return { refusal: 'storage' }

  const currentRole = standing === 'left' ? undefined : standing
  if (isRetry && invite.isAssigned) return currentRole ? { role: currentRole } : { refusal: 'used' }

  // Old invites lack `namesRole`. Admin is the default, so only another role is known to have been chosen explicitly.
  const isRoleChosen = invite.namesRole ?? invite.role !== 'admin'
  if (currentRole && !isRoleChosen) return { role: currentRole }

  // `roles` lists the highest first.
  const higherRole = roles.find((role) => role === currentRole || role === invite.role)!
  return { role: higherRole }
}
