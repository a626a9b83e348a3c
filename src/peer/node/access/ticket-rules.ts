// What an issuer does when a machine presents a ticket. Pure.
import type { PeerId } from '../../../core/peer.ts'
import { type Role, roles } from '../../../core/rights.ts'
import type { Standing } from '../../../network/rights/statement.ts'

export interface IssuedTicket {
  role: Role
  /** The admin chose the role. Undefined in tickets of 0.3.0 and earlier. */
  namesRole?: boolean | undefined
  /** Wall times of the issuer. */
  issuedMs: number
  expiresMs: number | undefined
  once: boolean
  /** The IDs of the private folders that it grants. Such a ticket is for one use. */
  folders?: readonly string[] | undefined
  /** Of the cluster secret when it was issued. */
  generation: number
  /** Of a single-use ticket: who may retry it, and whether that machine's role has been assigned. */
  usedBy: PeerId | undefined
  isAssigned: boolean
}

export const refusals = ['unknown', 'expired', 'used', 'rotated', 'no admin', 'forgotten', 'full', 'storage'] as const
export type Refusal = (typeof refusals)[number]

export interface IssuerState {
  nowMs: number
  /** Tickets of earlier generations have ended. */
  ticketsSince: number
}

/** Why nobody new can redeem a ticket any more; undefined while it is open. */
export function endOf(ticket: IssuedTicket, { nowMs, ticketsSince }: IssuerState): Refusal | undefined {
  if (ticket.usedBy !== undefined) return 'used'
  if (nowMs >= (ticket.expiresMs ?? Number.POSITIVE_INFINITY)) return 'expired'
  return ticket.generation < ticketsSince ? 'rotated' : undefined
}

/** The role that the machine has afterwards. A ticket never lowers a role, raises one only if it names its own, and a retry never restores one. */
export function decideRedemption(
  ticket: IssuedTicket,
  { peer, standing }: { peer: PeerId; standing: Standing | undefined },
  issuer: IssuerState,
): { role: Role } | { refusal: Refusal } {
  const isRetry = ticket.usedBy === peer
  const end = endOf(isRetry ? { ...ticket, usedBy: undefined } : ticket, issuer)
  if (end) return { refusal: end }
  if (standing === 'forgotten') return { refusal: isRetry ? 'used' : 'forgotten' }
  if (standing === 'storage' && ticket.folders) return { refusal: 'storage' }
  const present = standing === 'left' ? undefined : standing
  if (isRetry && ticket.isAssigned) return present ? { role: present } : { refusal: 'used' }
  // Admin is the default, so an earlier ticket for it may not have named it.
  if (present && !(ticket.namesRole ?? ticket.role !== 'admin')) return { role: present }
  return { role: roles.find((role) => role === present || role === ticket.role)! }
}
