// Joins what the risk report has found for each file with the list of findings, so that it never says less than `status`. Pure.
import type { Obstacle, RiskFinding } from '../../../api/risk.ts'
import type { PeerId } from '../../../core/peer.ts'
import { distinct } from '../../../content/pins/safety/exposure.ts'
import type { Finding } from '../findings/causes.ts'
import { risksOf } from '../findings/views.ts'

interface Loss {
  targets: ReadonlySet<PeerId>
  isSelfLost: boolean
  /** Another machine of the zone asks, and sees for itself which files cannot be read. */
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

/** Files that are only on a machine that is away are usually found in both ways. */
function covers({ kind, folder, items, severity }: RiskFinding, unreadable: RiskFinding): boolean {
  if (severity !== 'loss' && unreadable.severity === 'loss') return false
  if (kind === 'pins') return items.some((item) => item.startsWith(unreadable.folder!))
  return kind === 'files' && folder === unreadable.folder && unreadable.items.every((path) => items.includes(path))
}

function repeatsScan(a: RiskFinding, b: RiskFinding): boolean {
  return a.kind === 'unscanned' && b.kind === 'unscanned' && a.folder === b.folder
}
