// Merges the findings that `status` shows into the risk report's own per-file results, so that the report does not miss
// a risk that `status` knows. Findings that the results already cover are skipped. These are pure functions.
import type { Obstacle, RiskFinding } from '../../../api/risk.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Finding } from '../findings/causes.ts'
import { risksOf } from '../findings/views.ts'
import { distinct } from './exposure.ts'

interface Loss {
  /** The machines that are assumed to be lost. */
  targets: ReadonlySet<PeerId>
  isSelfLost: boolean
  /** True if another machine of the zone requested this report. That machine detects unreadable files itself. */
  isOwnPart: boolean
}

export function withListed(
  fileResults: readonly RiskFinding[],
  statusFindings: readonly Finding[],
  loss: Loss,
): RiskFinding[] {
  const withoutSpace = survivorsWithoutSpace(statusFindings, loss)
  const merged = fileResults.map((finding) => {
    if (finding.kind !== 'files' && finding.kind !== 'versions') return finding
    return { ...finding, obstacles: distinct([...finding.obstacles, ...withoutSpace]) }
  })

  const isCovered = (risk: RiskFinding): boolean => {
    if (risk.unreadable) return loss.isOwnPart || fileResults.some((other) => covers(other, risk))
    return merged.some((other) => isSameScanFinding(other, risk))
  }
  for (const risk of risksOf(statusFindings, loss)) {
    if (!isCovered(risk)) merged.push(risk)
  }

  return merged
}

/** An obstacle for each surviving machine whose off-site copy has ended because it offers no space. */
function survivorsWithoutSpace(statusFindings: readonly Finding[], { targets }: Loss): Obstacle[] {
  const obstacles: Obstacle[] = []
  for (const finding of statusFindings) {
    if (finding.cause !== 'offSiteEnded') continue

    const { how, peer } = finding.lapse
    if (how === 'noSpace' && !targets.has(peer)) obstacles.push({ reason: 'full', peerId: peer })
  }
  return obstacles
}

/** Whether a per-file finding already includes the unreadable files, as is usual if only an absent machine has them. */
function covers({ kind, folder, items, severity }: RiskFinding, unreadable: RiskFinding): boolean {
  if (severity !== 'loss' && unreadable.severity === 'loss') return false
  if (kind === 'pins') return items.some((item) => item.startsWith(unreadable.folder!))
  return kind === 'files' && folder === unreadable.folder && unreadable.items.every((path) => items.includes(path))
}

function isSameScanFinding(a: RiskFinding, b: RiskFinding): boolean {
  return a.kind === 'unscanned' && b.kind === 'unscanned' && a.folder === b.folder
}
