// How evenly the ring spreads a million names and pins, and what changes hands when somebody joins or is lost. This is the real
// ring of a cluster with so many members, asked about every partition; nothing runs.
import { base58btc } from 'multiformats/bases/base58'
import { type Random, seededRandom } from '../../../base/random.ts'
import { partitionOf } from '../../../core/keyspace.ts'
import { limits, partitionCount } from '../../../core/limits.ts'
import type { RingMember, View } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import { movesBetween, type Ring, ringOf, viewOf } from '../../../content/placement/ring.ts'

export interface Balance {
  members: number
  names: number
  /** Records that a member keeps on average, and the greatest number over that. */
  records: number
  greatest: number
  /** Parts of all copies that are made anew when one more member joins, and when one is lost: 1/members is the least. */
  movedByJoin: number
  movedByLoss: number
}

const zones = 5
const capacity = 100e9
const copies = 3

/** How many of so many names lie in each partition. */
export function spreadNames(names: number): Uint32Array {
  const perPartition = new Uint32Array(partitionCount)
  for (let name = 0; name < names; name++) perPartition[partitionOf(`name ${name}`)]!++
  return perPartition
}

/** At least 2 members: the last of them joins, and the first is lost. */
export function balanceOf(
  members: number,
  { perPartition, seed }: { perPartition: Uint32Array; seed: number },
): Balance {
  const random = seededRandom(seed)
  const all = Array.from({ length: members }, (_, index) => newMember(random, index))
  const [whole, before, after] = [viewOf(all), viewOf(all.slice(0, -1)), viewOf(all.slice(1))]
  const kept = Math.min(copies, members)
  const names = perPartition.reduce((sum, count) => sum + count, 0)
  const mean = (names * kept) / members
  const moved = (from: View, to: View) =>
    movesBetween(from, to, kept).reduce((sum, { gained }) => sum + gained.length, 0) / (partitionCount * kept)
  return {
    members,
    names,
    records: mean,
    greatest: Math.max(...countsOf(ringOf(whole), perPartition, kept).values()) / mean,
    movedByJoin: moved(before, whole),
    movedByLoss: moved(whole, after),
  }
}

/** What a new member takes over if each thing is on the machine with the number of its hash modulo the number of machines. */
export function movedByModulo(members: number): number {
  return 1 - 1 / members
}

/** The greatest load over the mean, if each of 100 members had so many places on the ring. */
export function loadByTokens(tokens: number, seed: number): number {
  const random = seededRandom(seed)
  // Capacity is what gives places.
  const members = Array.from({ length: 100 }, (_, index) => ({
    ...newMember(random, index),
    zone: 'one',
    capacity: tokens * limits.tokenCapacityBytes,
  }))
  const ring = ringOf(viewOf(members))
  return Math.max(...members.map(({ peer }) => ring.share(peer))) * members.length
}

function countsOf(ring: Ring, perPartition: Uint32Array, kept: number): Map<PeerId, number> {
  const counts = new Map<PeerId, number>()
  for (const [partition, names] of perPartition.entries())
    for (const owner of ring.owners(partition, kept)) counts.set(owner, (counts.get(owner) ?? 0) + names)
  return counts
}

export function newMember(random: Random, index: number): RingMember {
  const peer = base58btc.baseEncode(random.bytes(34)) as PeerId
  return { peer, zone: `zone-${index % zones}`, capacity }
}
