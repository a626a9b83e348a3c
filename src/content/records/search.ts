// Looks for a key beyond its owners when too few of them have received its partition (its range of key hashes). New
// owners, and members that stand in for offline ones, answer a read, but their answers do not show that the key is
// absent.

import { partitionOf } from '../../core/keyspace.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import { ringOf } from '../placement/ring.ts'
import { holdersOf } from './coverage.ts'
import { strictLimits } from './limits.ts'
import type { Answer } from './messages.ts'
import { type Group, majorityOf } from './quorum.ts'
import type { Attendance } from './silence.ts'
import type { LayoutStore } from './strict/layout-store.ts'

export interface SearchDeps {
  membership: Membership
  layouts: LayoutStore
}

function countCompleteOwners({ owners }: Group, answers: ReadonlyMap<PeerId, Answer>): number {
  return owners.filter((owner) => {
    const answer = answers.get(owner)
    return answer?.type === 'record' && answer.isOwner && !answer.isPartial
  }).length
}

/** True if enough of the answers come from owners that have received the partition. */
export function isConclusive(group: Group, answers: ReadonlyMap<PeerId, Answer>): boolean {
  return countCompleteOwners(group, answers) >= Math.min(group.need, majorityOf(group.owners.length))
}

/**
 * Asks the members that may have the key, except dead ones. If `isExhaustive` is true, the answers include every write
 * that a quorum acknowledged and that some member still has.
 */
export async function search(
  { membership, layouts }: SearchDeps,
  key: string,
  group: Group,
  ask: (peer: PeerId) => Promise<Answer>,
): Promise<{ answers: ReadonlyMap<PeerId, Answer>; isExhaustive: boolean }> {
  const candidates = candidatesOf(membership, key)
  const answers = new Map<PeerId, Answer>()

  // Hand-off deletes a record only after its owners have it, so asking the owners last cannot miss one in transit.
  const nonOwners = candidates.filter((peer) => !group.owners.includes(peer))
  for (const peers of [nonOwners, group.owners]) {
    const reachable = peers.filter((peer) => membership.member(peer)?.liveness !== 'dead')
    await Promise.allSettled(reachable.map(async (peer) => answers.set(peer, await ask(peer))))
  }

  const haveAllAnswered = candidates.every((peer) => answers.has(peer))
  const isExhaustive = isConclusive(group, answers) || (!layouts.lacksCluster && haveAllAnswered)
  return { answers, isExhaustive }
}

/** Which of the members that may have the key are among `answers`. */
export function attendanceOf(membership: Membership, key: string, answers: ReadonlyMap<PeerId, Answer>): Attendance {
  const storing = candidatesOf(membership, key).filter((peer) => membership.member(peer)?.capacity !== 0)
  const isEstablished = (peer: PeerId): boolean => {
    const answer = answers.get(peer)
    return answer?.type === 'record' && !answer.isNew
  }
  return {
    silent: storing.filter((peer) => !answers.has(peer)),
    established: storing.filter(isEstablished),
    empty: storing.filter((peer) => answers.has(peer) && !isEstablished(peer)),
  }
}

function candidatesOf(membership: Membership, key: string): PeerId[] {
  const holders = holdersOf(membership)
  if (holders.length <= strictLimits.searchedMax) return holders

  const near = ringOf(membership.view()).owners(partitionOf(key), strictLimits.searchedMax)
  return holders.filter((peer) => near.includes(peer) || membership.member(peer)?.state === 'leaving')
}
