// Merges the findings that `status` shows into the risk report's own per-file results, so that the report does not miss
// a risk that `status` knows. Findings that the results already cover are skipped. These are pure functions.
import type { Obstacle, RiskFinding } from '../../../api/risk.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Finding } from '../../findings/causes.ts'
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
  isPartOfZoneReport: boolean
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

  for (const risk of risksOf(statusFindings, loss)) {
    const isCovered = risk.unreadable ? areUnreadableCovered(risk, fileResults, loss) : hasScanFinding(merged, risk)
    if (!isCovered) merged.push(risk)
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

/** Whether the report has these unreadable files already, as is usual if only an absent machine has them. */
function areUnreadableCovered(unreadable: RiskFinding, fileResults: readonly RiskFinding[], loss: Loss): boolean {
  return loss.isPartOfZoneReport || fileResults.some((result) => includesUnreadable(result, unreadable))
}

function includesUnreadable(result: RiskFinding, unreadable: RiskFinding): boolean {
  const isMilder = result.severity !== 'loss' && unreadable.severity === 'loss'
  if (isMilder) return false

  if (result.kind === 'pins') {
    // If the unreadable files belong to a pin, the field `folder` has the name of that pin.
    const pinName = unreadable.folder!
    return result.items.some((item) => item.startsWith(pinName))
  }

  const isSameFolder = result.kind === 'files' && result.folder === unreadable.folder
  return isSameFolder && unreadable.items.every((path) => result.items.includes(path))
}

/** True if `risk` is about an unscanned folder, and `results` say the same of that folder. */
function hasScanFinding(results: readonly RiskFinding[], risk: RiskFinding): boolean {
  if (risk.kind !== 'unscanned') return false
  return results.some(({ kind, folder }) => kind === 'unscanned' && folder === risk.folder)
}
