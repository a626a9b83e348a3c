// Builds the risk report's findings about records and rights, and derives the verdict from all findings. The report
// assumes that some machines, the `targets`, are lost. An item's exposure says whether it survives that: its level is
// `proven`, `unknown` or `loss`, and its obstacles say why there is no proven copy elsewhere. A record is a small
// replicated value, such as the one that describes a pin. exposure.ts evaluates content. These are pure functions.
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

/**
 * Converts the exposure of a record into that of the content that it describes. The level is at most `unknown`, because
 * content whose record is lost still exists, and may be found again.
 */
export function untracked({ level, obstacles }: Exposure): Exposure {
  return level === levels.proven ? proven : { level: levels.unknown, obstacles }
}

/** Whether a finding about records can be left out of the report, because it repeats the findings about content. */
export function repeats(
  { obstacles }: RiskFinding,
  contentFindings: readonly RiskFinding[],
  folders: readonly RiskFolder[],
): boolean {
  // The records at risk may belong to any plain folder. If one of those has no finding, the report would call it safe.
  if (hasPlainFolderWithoutFinding(folders, contentFindings)) return false

  const reportsLoss = contentFindings.some(({ severity }) => severity === 'loss')
  return reportsLoss || namesAllMachines(contentFindings, obstacles)
}

function hasPlainFolderWithoutFinding(folders: readonly RiskFolder[], findings: readonly RiskFinding[]): boolean {
  const foldersWithFindings = new Set(findings.map(({ folder }) => folder))
  const checkedPlainFolders = folders.filter((folder) => folder.complete && !folder.private)
  return checkedPlainFolders.some(({ name }) => !foldersWithFindings.has(name))
}

/** True if there are `obstacles`, and the findings already name the machine of each. */
function namesAllMachines(findings: readonly RiskFinding[], obstacles: readonly Obstacle[]): boolean {
  const machinesNamed = new Set(findings.flatMap((finding) => finding.obstacles.map(({ peerId }) => peerId)))
  return obstacles.length > 0 && obstacles.every(({ peerId }) => machinesNamed.has(peerId))
}

/**
 * Returns a finding of unknown risk if all `heirs` are absent, since they may be lost already. The heirs are the
 * readers of a folder, or the admins, that would remain after the loss of the targets.
 */
export function absentHeirs(
  kind: 'soleReader' | 'soleAdmin',
  heirs: readonly PeerId[],
  isAbsent: (peer: PeerId) => boolean,
): RiskFinding[] {
  const obstacles = heirs.map((peerId): Obstacle => ({ reason: 'offline', peerId }))
  return heirs.every(isAbsent) ? [riskFinding(kind, 'unknown', { obstacles })] : []
}

export function riskFinding(
  kind: RiskFinding['kind'],
  severity: RiskFinding['severity'],
  details: Partial<RiskFinding> = {},
): RiskFinding {
  return { kind, severity, count: 0, bytes: 0, items: [], obstacles: [], ...details }
}

/** Accumulates the items of one kind that are at risk into one finding per severity. */
export class RiskTally {
  readonly #kind: RiskFinding['kind']
  readonly #findingsByLevel = new Map<Level, RiskFinding>()

  constructor(kind: RiskFinding['kind']) {
    this.#kind = kind
  }

  add({ level, obstacles }: Exposure, item: string | undefined, bytes = 0): void {
    if (level === levels.proven) return

    const severity = level === levels.loss ? 'loss' : 'unknown'
    const finding = this.#findingsByLevel.get(level) ?? riskFinding(this.#kind, severity)
    this.#findingsByLevel.set(level, finding)

    finding.count++
    finding.bytes += bytes

    const { items } = finding
    if (item !== undefined && items.length < riskLimits.itemsMax && !items.includes(item)) items.push(item)
    if (obstacles.length > 0) finding.obstacles = distinct([...finding.obstacles, ...obstacles])
  }

  get findings(): RiskFinding[] {
    return Array.from(this.#findingsByLevel.values(), (finding) => ({ ...finding, items: finding.items.toSorted() }))
  }
}

const severities = ['loss', 'unknown', 'access'] as const

/** Sorts the findings by severity, the worst first. The worst severity is the verdict. */
export function conclude(found: readonly RiskFinding[]): Pick<RiskReport, 'verdict' | 'findings'> {
  const findings = severities.flatMap((severity) => found.filter((finding) => finding.severity === severity))
  return { verdict: findings[0]?.severity ?? 'nothing', findings }
}
