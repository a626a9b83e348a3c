// Decides whether a result of `status` says that shared content has enough copies. That is the part of its safety
// verdict that checkers can verify against the disks.
import type { Status } from '../../../api/peer.ts'

/**
 * Causes of an unsafe verdict that are unrelated to copies. They are ignored. Otherwise such a cause would make the
 * result unsafe, and the checkers would miss a peer that wrongly believes it has enough copies.
 */
const otherCauses = ['keyUnprinted', 'kitOutdated', 'lock', 'held', 'unshareable', 'localChanges']

export function copiesClaimOf({ safety, findings = [] }: Status): { isSafe: boolean; message: string } {
  const { ok, copying, message } = safety!
  if (ok || findings.length === 0) return { isSafe: ok && !copying, message }

  const copiesFinding = findings.find(({ level, cause }) => level !== 'note' && !otherCauses.includes(cause))
  return { isSafe: !copiesFinding, message: copiesFinding?.message ?? message }
}
