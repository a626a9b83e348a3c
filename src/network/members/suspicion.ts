// Computes how long a suspected member has before it is declared dead. The timeout shrinks with each independent
// confirmation, since one accuser may itself be faulty, but several rarely are. Pure. From Lifeguard (Dadgar, Phillips,
// Currey 2018, LHA-Suspicion).

import type { PeerId } from '../../core/peer.ts'
import { memberLimits, memberTimes } from './limits.ts'

export interface Suspicion {
  startMs: number
  /** The members that have reported the suspicion, including the first. */
  accusers: ReadonlySet<PeerId>
  /** The number of confirmations at which the timeout reaches its minimum. */
  wanted: number
}

/** The confirmations to expect from this many live members, excluding the suspect and the first accuser. */
export function confirmationsWanted(members: number): number {
  return Math.max(0, Math.min(memberLimits.confirmationsMax, members - 2))
}

/** The timeout of a suspicion. It grows with the number of live members, since updates take longer to reach them. */
export function suspicionMs({ accusers, wanted }: Suspicion, members: number): number {
  const sizeFactor = Math.max(1, Math.log10(members))
  const leastMs = memberTimes.suspicionMinMs * sizeFactor
  const mostMs = memberTimes.suspicionMostMs * sizeFactor
  if (wanted === 0) return leastMs

  // From 0 with only the first accuser, to 1 with all wanted confirmations.
  const confirmedPart = Math.log(accusers.size) / Math.log(wanted + 1)
  return Math.max(leastMs, mostMs - (mostMs - leastMs) * confirmedPart)
}
