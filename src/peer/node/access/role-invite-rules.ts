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
  /** The machines that have redeemed it. Undefined in role invites of 0.7.0 and earlier, which any machine may know. */
  knownBy?: readonly PeerId[] | undefined
  /** How many statements the issuer's ledger had at the time. Undefined in role invites of 0.7.0 and earlier. */
  ledgerSize?: number | undefined
}

/** `forgotten` tells the machine to try again with a new identity, and `too early` that it needs a later invite. */
export const refusals = [
  'unknown',
  'expired',
  'used',
  'rotated',
  'no admin',
  'forgotten',
  'known',
  'too early',
  'full',
  'storage',
] as const
export type Refusal = (typeof refusals)[number]

export interface IssuerState {
  nowMs: number
  /** The oldest generation of the cluster secret whose role invites are still valid. */
  ticketsSince: number
  /** The position in the issuer's ledger of the statement that forgets a machine; undefined if there is none. */
  forgottenAt: (peer: PeerId) => number | undefined
}

export function isKnownBy({ knownBy }: IssuedRoleInvite, peer: PeerId): boolean {
  return knownBy?.includes(peer) ?? true
}

/** Why no further machine can redeem a role invite; undefined while it is valid. */
export function endOf(invite: IssuedRoleInvite, issuer: IssuerState): Refusal | undefined {
  const { nowMs, ticketsSince, forgottenAt } = issuer
  if (invite.usedBy !== undefined) return 'used'
  if (nowMs >= (invite.expiresMs ?? Number.POSITIVE_INFINITY)) return 'expired'
  if (invite.generation < ticketsSince) return 'rotated'

  // Whoever has a forgotten machine has the invite that it used. A lasting one stays, since servers may depend on it.
  const isLasting = invite.expiresMs === undefined
  const isForgotten = (peer: PeerId): boolean => forgottenAt(peer) !== undefined
  return !isLasting && invite.knownBy?.some(isForgotten) ? 'known' : undefined
}

/**
 * Returns the machine's role after the redemption, or a refusal. A role invite never lowers an existing role, and
 * raises it only if the admin chose the invite's role explicitly. A retry never restores a role that was changed since.
 * `former` is the identity that the machine had before it was forgotten.
 */
export function decideRedemption(
  invite: IssuedRoleInvite,
  { peer, standing, former = peer }: { peer: PeerId; standing: Standing | undefined; former?: PeerId | undefined },
  issuer: IssuerState,
): { role: Role } | { refusal: Refusal } {
  const isRetry = invite.usedBy === peer
  const unusedByPeer = isRetry ? { ...invite, usedBy: undefined } : invite
  const endReason = endOf(unusedByPeer, issuer)
  if (endReason) return { refusal: endReason }

  const forgottenAt = issuer.forgottenAt(former)
  const isForgottenSince = forgottenAt !== undefined && forgottenAt >= (invite.ledgerSize ?? 0)
  if (isForgottenSince) return { refusal: 'too early' }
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
