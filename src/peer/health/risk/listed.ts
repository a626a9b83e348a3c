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
  const quitters = listed.flatMap((one): Obstacle[] =>
    one.cause === 'offSiteEnded' && one.lapse.how === 'noSpace' && !loss.targets.has(one.lapse.peer)
      ? [{ reason: 'full', peerId: one.lapse.peer }]
      : [],
  )
  const all = detailed.map((one) =>
    one.kind === 'files' || one.kind === 'versions'
      ? { ...one, obstacles: distinct([...one.obstacles, ...quitters]) }
      : one,
  )
  for (const one of risksOf(listed, loss))
    if (
      one.unreadable
        ? !loss.isOwnPart && !detailed.some((other) => covers(other, one))
        : !all.some((other) => repeatsScan(other, one))
    )
      all.push(one)
  return all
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
