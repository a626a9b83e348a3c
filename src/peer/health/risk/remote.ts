// The part of a risk report that only another machine can check: its disks, and the private folders that only it reads.
// For a zone, each of its machines is queried. A single named machine is not queried: the user can run the command
// there.
import type { Obstacle, RiskFinding } from '../../../api/risk.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Online } from '../../node/online.ts'
import { isExposedAt } from '../../node/zone-risk.ts'
import { riskFinding } from './decide.ts'
import { riskLimits } from './limits.ts'

/** `remote`: the other machines that would be lost, without storage machines. */
export async function remoteRisk(
  { components: { ledger, members, pins }, zoneRisks }: Pick<Online, 'components' | 'zoneRisks'>,
  { remote, zone, signal }: { remote: readonly PeerId[]; zone: string | undefined; signal: AbortSignal },
): Promise<RiskFinding[]> {
  if (remote.length === 0) return []
  if (zone === undefined || ledger.roleOf(members.self) === 'storage') return [riskFinding('remote', 'unknown')]

  const ask = async (peerId: PeerId): Promise<Obstacle[]> => {
    if (pins.pool.groups.isAway(peerId)) return [{ reason: 'offline', peerId }]

    const isExposed = await isExposedAt(zoneRisks, peerId, zone, { signal, timeoutMs: riskLimits.remoteMs })
    if (isExposed === false) return []

    return [{ reason: isExposed ? 'exposed' : 'silent', peerId }]
  }

  const obstacles = (await Promise.all(remote.map(ask))).flat()
  return obstacles.length > 0 ? [riskFinding('remote', 'unknown', { obstacles })] : []
}
