// Computes how evenly the ring (the assignment of keys to members) distributes records, and how many copies move when a
// member joins or is lost. It queries the real ring for every partition of the key space, without running any peers.
import { base58btc } from 'multiformats/bases/base58'
import { type Random, seededRandom } from '../../../base/random.ts'
import { placementLimits } from '../../../content/placement/limits.ts'
import { movesBetween, type Ring, ringOf, viewOf } from '../../../content/placement/ring.ts'
import { partitionOf } from '../../../core/keyspace.ts'
import { partitionCount } from '../../../core/limits.ts'
import type { RingMember, View } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'

export interface Balance {
  members: number
  names: number
  /** The mean number of records per member. */
  records: number
  /** The fullest member's number of records, divided by the mean. */
  greatest: number
  /** The fraction of all copies that move when one member joins. The optimum is 1/members. */
  movedByJoin: number
  /** The fraction of all copies that move when one member is lost. The optimum is also 1/members. */
  movedByLoss: number
}

const zones = 5
const capacity = 100e9
const copies = 3

/** Generates `names` names, and counts how many fall into each partition. */
export function spreadNames(names: number): Uint32Array {
  const perPartition = new Uint32Array(partitionCount)
  for (let name = 0; name < names; name++) perPartition[partitionOf(`name ${name}`)]!++
  return perPartition
}

/** Measures a ring of at least 2 members, the join of its last member, and the loss of its first. */
export function balanceOf(
  members: number,
  { perPartition, seed }: { perPartition: Uint32Array; seed: number },
): Balance {
  const random = seededRandom(seed)
  const all = Array.from({ length: members }, (_, index) => newMember(random, index))
  const fullView = viewOf(all)
  const viewBeforeJoin = viewOf(all.slice(0, -1))
  const viewAfterLoss = viewOf(all.slice(1))

  const copyCount = Math.min(copies, members)
  const names = perPartition.reduce((sum, count) => sum + count, 0)
  const mean = (names * copyCount) / members
  const movedShare = (from: View, to: View): number => {
    const movedCopies = movesBetween(from, to, copyCount).reduce((sum, { gained }) => sum + gained.length, 0)
    return movedCopies / (partitionCount * copyCount)
  }

  return {
    members,
    names,
    records: mean,
    greatest: Math.max(...countsOf(ringOf(fullView), perPartition, copyCount).values()) / mean,
    movedByJoin: movedShare(viewBeforeJoin, fullView),
    movedByLoss: movedShare(fullView, viewAfterLoss),
  }
}

/** For comparison, the fraction of keys that a join would move if they were placed by `hash % members`. */
export function movedByModulo(members: number): number {
  return 1 - 1 / members
}

/** The ratio of the highest load to the mean, for 100 members with `tokens` virtual nodes each. */
export function loadByTokens(tokens: number, seed: number): number {
  const random = seededRandom(seed)
  // A member's capacity determines its number of tokens.
  const members = Array.from({ length: 100 }, (_, index) => ({
    ...newMember(random, index),
    zone: 'one',
    capacity: tokens * placementLimits.tokenCapacityBytes,
  }))
  const ring = ringOf(viewOf(members))
  return Math.max(...members.map(({ peer }) => ring.share(peer))) * members.length
}

function countsOf(ring: Ring, perPartition: Uint32Array, copyCount: number): Map<PeerId, number> {
  const counts = new Map<PeerId, number>()
  for (const [partition, names] of perPartition.entries()) {
    for (const owner of ring.owners(partition, copyCount)) counts.set(owner, (counts.get(owner) ?? 0) + names)
  }
  return counts
}

export function newMember(random: Random, index: number): RingMember {
  const peer = base58btc.baseEncode(random.bytes(34)) as PeerId
  return { peer, zone: `zone-${index % zones}`, capacity }
}
