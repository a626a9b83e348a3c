// The risk of losing access rather than data: the lost machines (`targets`) may include the last admin, or the last
// machine that can read a private folder.
import type { RiskFinding } from '../../../api/risk.ts'
import type { PeerId } from '../../../core/peer.ts'
import { readersOf } from '../../../folders/private/access.ts'
import { recoverabilityOf } from '../../kits/recoverability.ts'
import type { Components } from '../../node/assemble.ts'
import type { Online } from '../../node/online.ts'
import { absentHeirs, riskFinding } from './decide.ts'
import type { Check } from './evidence.ts'
import type { FolderCheck } from './folder-risk.ts'

/**
 * The risk that no machine could read a private folder any more. `soleReads` lists the folders that only the lost
 * machines can read. For another folder, it matters whether the surviving readers (its heirs) are reachable.
 */
export async function lastReaderRisk(
  online: Online,
  { id, soleReads }: { id: string; soleReads: readonly string[] },
  check: FolderCheck,
): Promise<RiskFinding[]> {
  if (soleReads.includes(id)) return [riskFinding('soleReader', 'loss', await recoverabilityOf(online, id, check))]

  const readers = readersOf(online.components, id).map(({ peer }) => peer)
  const heirs = readers.filter((peer) => !check.targets.has(peer))
  if (heirs.length === readers.length) return []

  return absentHeirs('soleReader', heirs, isAbsent(online.components.members, check))
}

export function adminRisk({ members, ledger }: Components, check: Check): RiskFinding[] {
  const isAdmin = (peer: PeerId): boolean => ledger.roleOf(peer) === 'admin'
  const survivors = joinedSurvivors(members, check)
  const admins = survivors.filter(isAdmin)

  const losesAdmin = [...check.targets].some(isAdmin)
  // If every survivor is an admin, no member is left that depends on another one for its rights.
  const areAllAdmins = admins.length === survivors.length
  if (!losesAdmin || areAllAdmins) return []

  if (admins.length === 0) return [riskFinding('soleAdmin', 'access')]
  return absentHeirs('soleAdmin', admins, isAbsent(members, check))
}

/**
 * Returns a test for whether another member did not answer or is not alive. `silent` alone is not enough: a member that
 * stores no records is never queried, so it never appears there.
 */
export function isAbsent(members: Components['members'], { silent, self }: Check): (peer: PeerId) => boolean {
  return (peer) => peer !== self && (silent.has(peer) || members.member(peer)?.liveness !== 'alive')
}

export function joinedSurvivors(members: Components['members'], { targets }: Check): PeerId[] {
  const survivors = members.members().filter(({ peer, state }) => !targets.has(peer) && state === 'joined')
  return survivors.map(({ peer }) => peer)
}
