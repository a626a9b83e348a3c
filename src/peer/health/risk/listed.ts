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
  /**
   * True if this report is only this machine's part of a report on a whole zone. The machine that assembles that report
   * detects unreadable files itself.
   */
  isOwnPart: boolean
}

/** Returns the risk report's `fileResults`, followed by the risks that `status` lists and they do not cover. */
export function withListed(
  fileResults: readonly RiskFinding[],
  statusFindings: readonly Finding[],
  loss: Loss,
): RiskFinding[] {
  // A surviving machine without space is one more reason why files and versions have no other copy.
  const withoutSpace = survivorsWithoutSpace(statusFindings, loss)
  const merged = fileResults.map((result) => {
    if (result.kind !== 'files' && result.kind !== 'versions') return result
    return { ...result, obstacles: distinct([...result.obstacles, ...withoutSpace]) }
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

/** Whether a per-file result already includes the unreadable files, as is usual if only an absent machine has them. */
function covers(result: RiskFinding, unreadable: RiskFinding): boolean {
  const isMilder = result.severity !== 'loss' && unreadable.severity === 'loss'
  if (isMilder) return false

  // For the unreadable files of a pin, `folder` has the pin's name, which a result on pins has among its items.
  if (result.kind === 'pins') return result.items.some((item) => item.startsWith(unreadable.folder!))

  const isSameFolder = result.kind === 'files' && result.folder === unreadable.folder
  return isSameFolder && unreadable.items.every((path) => result.items.includes(path))
}

function isSameScanFinding(a: RiskFinding, b: RiskFinding): boolean {
  return a.kind === 'unscanned' && b.kind === 'unscanned' && a.folder === b.folder
}
