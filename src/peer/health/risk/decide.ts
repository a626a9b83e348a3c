// The findings of the risk report: what the loss of a machine or zone means for records and rights, and the sum of it all. Pure.
// src/content/pins/safety/exposure.ts decides it for content.
import type { Obstacle, RiskFinding, RiskReport } from '../../../api/risk.ts'
import type { PeerId } from '../../../core/peer.ts'
import { distinct, type Exposure, type Level, levels, proven, type Scenario } from '../../../content/pins/safety/exposure.ts'
import type { RecordCopy } from '../../../content/records/types.ts'
import { riskLimits } from './limits.ts'

/** `copies`: the members that have just sent the record. An outdated version is no copy. */
export function exposureOfRecord(copies: readonly RecordCopy[], { targets, silent }: Scenario): Exposure {
  if (copies.some(({ peer, isCurrent }) => isCurrent && !targets.has(peer))) return proven
  const obstacles = [...silent].flatMap((peerId): Obstacle[] =>
    targets.has(peerId) ? [] : [{ reason: 'offline', peerId }],
  )
  return { level: obstacles.length > 0 ? levels.unknown : levels.loss, obstacles }
}

/** Content whose record is lost may be found again, or may not. */
export function untracked({ level, obstacles }: Exposure): Exposure {
  return level === levels.proven ? proven : { level: levels.unknown, obstacles }
}

/** Whether a finding about records adds nothing to those about content: there is a loss, or the same machines are missing. */
export function repeats({ obstacles }: RiskFinding, content: readonly RiskFinding[]): boolean {
  const named = new Set(content.flatMap((one) => one.obstacles.map(({ peerId }) => peerId)))
  const isNamed = obstacles.length > 0 && obstacles.every(({ peerId }) => named.has(peerId))
  return isNamed || content.some(({ severity }) => severity === 'loss')
}

/** `heirs`: the other machines with the same right. If none of them is here, they may all be dead already. */
export function absentHeirs(
  kind: 'soleReader' | 'soleAdmin',
  heirs: readonly PeerId[],
  isAbsent: (peer: PeerId) => boolean,
): RiskFinding[] {
  const obstacles = heirs.map((peerId): Obstacle => ({ reason: 'offline', peerId }))
  return heirs.every(isAbsent) ? [findingOf(kind, 'unknown', { obstacles })] : []
}

export function findingOf(
  kind: RiskFinding['kind'],
  severity: RiskFinding['severity'],
  details: Partial<RiskFinding> = {},
): RiskFinding {
  return { kind, severity, count: 0, bytes: 0, items: [], obstacles: [], ...details }
}

/** Sums up exposed things of one kind, as one finding for each severity. */
export class Tally {
  readonly #kind: RiskFinding['kind']
  readonly #found = new Map<Level, RiskFinding>()

  constructor(kind: RiskFinding['kind']) {
    this.#kind = kind
  }

  add({ level, obstacles }: Exposure, item: string | undefined, bytes = 0): void {
    if (level === levels.proven) return
    const finding = this.#found.get(level) ?? findingOf(this.#kind, level === levels.loss ? 'loss' : 'unknown')
    this.#found.set(level, finding)
    finding.count++
    finding.bytes += bytes
    const { items } = finding
    if (item !== undefined && items.length < riskLimits.itemsMax && !items.includes(item)) items.push(item)
    if (obstacles.length > 0) finding.obstacles = distinct([...finding.obstacles, ...obstacles])
  }

  get findings(): RiskFinding[] {
    return Array.from(this.#found.values(), (finding) => ({ ...finding, items: finding.items.toSorted() }))
  }
}

const severities = ['loss', 'unknown', 'access'] as const

export function conclude(found: readonly RiskFinding[]): Pick<RiskReport, 'verdict' | 'findings'> {
  const findings = severities.flatMap((severity) => found.filter((one) => one.severity === severity))
  return { verdict: findings[0]?.severity ?? 'nothing', findings }
}
