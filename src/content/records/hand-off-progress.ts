// Decides whether the records of an earlier ring have reached their new owners, so that the ring can be forgotten.
// A *ring* assigns *partitions*, which are ranges of key hashes, to the members that own their records.

import { partitionCount } from '../../core/limits.ts'
import type { View } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import { majorityOf } from './quorum.ts'
import { recordOwnersIn } from './strict/voting.ts'

interface HandOffProgress {
  earlier: View
  present: View
  /** The number of owners of each partition. */
  copies: number
  /** The members of the earlier ring that are still in the cluster. */
  remaining: ReadonlySet<PeerId>
  /** The members that have handed off their records. */
  done: ReadonlySet<PeerId>
}

/**
 * True if, for each partition whose owners have changed, a majority of its remaining former owners is done. That is
 * enough, because any majority has every acknowledged write.
 */
export function isHandOffComplete({ earlier, present, copies, remaining, done }: HandOffProgress): boolean {
  if (remaining.isSubsetOf(done)) return true

  const remainingAndDone = remaining.intersection(done)
  const formerOwnersOf = recordOwnersIn(earlier, copies)
  const presentOwnersOf = recordOwnersIn(present, copies)

  for (let partition = 0; partition < partitionCount; partition++) {
    const formerOwners = formerOwnersOf(partition)
    const remainingCount = countIn(formerOwners, remaining)
    if (remainingCount === 0) continue

    const isMajorityDone = countIn(formerOwners, remainingAndDone) >= majorityOf(remainingCount)
    if (isMajorityDone) continue

    const presentOwners = presentOwnersOf(partition)
    const hasLostOwner = formerOwners.some((owner) => remaining.has(owner) && !presentOwners.includes(owner))
    const hasOtherOwnerCount = remainingCount !== presentOwners.length
    if (hasLostOwner || hasOtherOwnerCount) return false
  }
  return true
}

function countIn(peers: readonly PeerId[], set: ReadonlySet<PeerId>): number {
  let count = 0
  for (const peer of peers) {
    if (set.has(peer)) count++
  }
  return count
}
