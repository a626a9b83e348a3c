// Builds the risk report's findings about records and rights, and derives the verdict from all findings. Pure.
// exposure.ts evaluates content, and defines exposure: whether an item survives a loss.
import type { Obstacle, RiskFinding, RiskFolder, RiskReport } from '../../../api/risk.ts'
import type { RecordCopy } from '../../../content/records/types.ts'
import type { PeerId } from '../../../core/peer.ts'
import { distinct, type Exposure, type Level, levels, proven, type Scenario } from './exposure.ts'
import { riskLimits } from './limits.ts'

/**
 * Rates whether a record would survive the loss of the `targets` machines, given the `copies` that members returned. It
 * would if another machine has a current copy. Otherwise the result is `unknown` if another machine did not answer, and
 * `loss` if they all did.
 */
export function exposureOfRecord(copies: readonly RecordCopy[], { targets, silent }: Scenario): Exposure {
  if (copies.some(({ peer, isCurrent }) => isCurrent && !targets.has(peer))) return proven

  const silentSurvivors = [...silent].filter((peer) => !targets.has(peer))
  const obstacles = silentSurvivors.map((peerId): Obstacle => ({ reason: 'offline', peerId }))
  return { level: obstacles.length > 0 ? levels.unknown : levels.loss, obstacles }
}

/** Caps the exposure of a record at `unknown`: content whose record is lost may or may not be found again. */
export function untracked({ level, obstacles }: Exposure): Exposure {
  return level === levels.proven ? proven : { level: levels.unknown, obstacles }
}

/**
 * Whether a finding about records is redundant, because `content` already reports a loss or names all of the finding's
 * machines. Always false if some plain folder has a complete surviving copy and no finding: that folder would seem
 * safe, although the records at risk may be its own.
 */
export function repeats(
  { obstacles }: RiskFinding,
  content: readonly RiskFinding[],
  folders: readonly RiskFolder[],
): boolean {
  const reported = new Set(content.map(({ folder }) => folder))
  const seemsSafe = (folder: RiskFolder): boolean => folder.complete && !folder.private && !reported.has(folder.name)
  if (folders.some(seemsSafe)) return false

  const named = new Set(content.flatMap((finding) => finding.obstacles.map(({ peerId }) => peerId)))
  const isNamed = obstacles.length > 0 && obstacles.every(({ peerId }) => named.has(peerId))
  return isNamed || content.some(({ severity }) => severity === 'loss')
}

/**
 * Reports an unknown risk if all `heirs`, the surviving readers or admins, are absent: they may all be lost already.
 */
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

/** Accumulates the items of one kind that are at risk into one finding per severity. */
export class RiskTally {
  readonly #kind: RiskFinding['kind']
  readonly #found = new Map<Level, RiskFinding>()

  constructor(kind: RiskFinding['kind']) {
    this.#kind = kind
  }

  add({ level, obstacles }: Exposure, item: string | undefined, bytes = 0): void {
    if (level === levels.proven) return

    const severity = level === levels.loss ? 'loss' : 'unknown'
    const finding = this.#found.get(level) ?? findingOf(this.#kind, severity)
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
  const findings = severities.flatMap((severity) => found.filter((finding) => finding.severity === severity))
  return { verdict: findings[0]?.severity ?? 'nothing', findings }
}
