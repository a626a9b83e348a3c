// What a status claims about the copies of shared content, which is the part of its verdict that the disks can confirm.
import type { Status } from '../../../api/peer.ts'

/** These make the verdict unsafe however many copies there are, and must not hide a false claim about those. */
const otherCauses = ['keyUnprinted', 'kitOutdated', 'lock', 'held', 'unshareable', 'localChanges']

export function copiesClaimOf({ safety, findings = [] }: Status): { isSafe: boolean; message: string } {
  const { ok, copying, message } = safety!
  if (ok || findings.length === 0) return { isSafe: ok && !copying, message }
  const lack = findings.find(({ level, cause }) => level !== 'note' && !otherCauses.includes(cause))
  return { isSafe: !lack, message: lack?.message ?? message }
}
