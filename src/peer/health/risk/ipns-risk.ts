// Checks the IPNS keys for the risk report. A key survives if its record does, and an admin that can decrypt it.
import type { Obstacle, RiskFinding } from '../../../api/risk.ts'
import { ipnsKeyPrefix } from '../../../core/ipns-name.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Components } from '../../node/assemble.ts'
import { readersOf, storedKeyOf } from '../../node/ipns/record.ts'
import { isAbsent, joinedSurvivors } from './access-risk.ts'
import { exposureOfRecord, RiskTally } from './decide.ts'
import { type Check, recordsBelow } from './evidence.ts'
import { type Exposure, levels, worstOf } from './exposure.ts'

export async function ipnsKeyRisk({ records, ledger, members }: Components, check: Check): Promise<RiskFinding[]> {
  const admins = joinedSurvivors(members, check).filter((peer) => ledger.roleOf(peer) === 'admin')
  const keys = new RiskTally('ipnsKeys')

  for await (const found of recordsBelow(records, ipnsKeyPrefix, check)) {
    const key = storedKeyOf(found, ledger)
    if (!key) continue

    const heirs = readersOf(key).filter((peer) => admins.includes(peer))
    const exposures = [exposureOfRecord(found.copies, check), exposureOfHeirs(heirs, isAbsent(members, check))]
    keys.add(worstOf(exposures), key.label)
  }

  return keys.findings
}

function exposureOfHeirs(heirs: readonly PeerId[], isAway: (peer: PeerId) => boolean): Exposure {
  if (heirs.length === 0) return { level: levels.loss, obstacles: [] }
  if (!heirs.every(isAway)) return { level: levels.proven, obstacles: [] }

  return { level: levels.unknown, obstacles: heirs.map((peerId): Obstacle => ({ reason: 'offline', peerId })) }
}
