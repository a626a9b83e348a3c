// Merges the findings that `status` shows (`listed`) into the risk report's own per-file results (`detailed`), so that
// the report does not miss a risk that `status` knows. Findings that the results already cover are skipped. Pure.
import type { Obstacle, RiskFinding } from '../../../api/risk.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Finding } from '../findings/causes.ts'
import { risksOf } from '../findings/views.ts'
import { distinct } from './exposure.ts'

interface Loss {
  targets: ReadonlySet<PeerId>
  isSelfLost: boolean
  /** True if another machine of the zone requested this report. That machine detects unreadable files itself. */
  isOwnPart: boolean
}

export function withListed(detailed: readonly RiskFinding[], listed: readonly Finding[], loss: Loss): RiskFinding[] {
  const withoutSpace = survivorsWithoutSpace(listed, loss)
  const all = detailed.map((finding) => {
    if (finding.kind !== 'files' && finding.kind !== 'versions') return finding
    return { ...finding, obstacles: distinct([...finding.obstacles, ...withoutSpace]) }
  })

  const isCovered = (risk: RiskFinding): boolean => {
    if (risk.unreadable) return loss.isOwnPart || detailed.some((other) => covers(other, risk))
    return all.some((other) => repeatsScan(other, risk))
  }
  for (const risk of risksOf(listed, loss)) {
    if (!isCovered(risk)) all.push(risk)
  }

  return all
}

/** An obstacle for each surviving machine whose off-site copy has ended because it offers no space. */
function survivorsWithoutSpace(listed: readonly Finding[], { targets }: Loss): Obstacle[] {
  const obstacles: Obstacle[] = []
  for (const finding of listed) {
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

function repeatsScan(a: RiskFinding, b: RiskFinding): boolean {
  return a.kind === 'unscanned' && b.kind === 'unscanned' && a.folder === b.folder
}
