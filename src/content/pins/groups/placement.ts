// The order in which members are asked to hold a group. Pure. All groups of content that fits on enough members have
// the same order, so that each holder has all of it. Other content is spread: each group has its own order. Orders are
// drawn so that all members fill at the same rate (Pareto order sampling, Rosén 1997), and a change of members moves
// few groups. Such an order is called a *walk*. *Preferred* members keep the content anyway, and *sleepers* are often
// off.
import { sha256Text } from '../../../core/block.ts'
import { type RingMember, type View, votersOf } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import { type Candidate, chooseHolders } from '../choose.ts'
import type { GroupPin } from '../pin.ts'
import { groupLimits } from './limits.ts'
import { changePlacement, type Group, type Placement, sortedPeers } from './record.ts'

export interface GroupWalk {
  /** Everybody who may hold the group, preferred holders first. */
  walk: Candidate[]
  /** Members that hold the group even if enough others do. */
  preferred: PeerId[]
  /** Copies to make; at least `indexCopies` for an index group of spread content. */
  copies: number
}

export interface PlacedGroup {
  key: string
  group: Pick<Group, 'kind' | 'placement'>
  copies: number
  /** Members that must not or cannot hold it. */
  except: ReadonlySet<PeerId>
}

const ranks = { pairedVoter: 0, chosenAtFirst: 1, withRoom: 2, withoutRoom: 3 }

export function walkOfGroup(view: View, { key, group, copies, except }: PlacedGroup): GroupWalk {
  const { series, setBytes, first, crowded, preferred: preferredPeers } = group.placement

  const allowed = view.members.filter(({ peer }) => !except.has(peer))
  const preferred = allowed.filter(({ peer }) => preferredPeers.includes(peer))
  const others = allowed.filter(({ peer, capacity }) => capacity > 0 && !preferredPeers.includes(peer))
  const roomy = others.filter(({ peer, capacity }) => capacity >= setBytes && !crowded.includes(peer))
  const neededCount = Math.min(others.length, Math.max(0, copies - preferred.length))

  const walkWith = (rest: RingMember[]) => ({
    preferred: preferred.map(({ peer }) => peer),
    walk: [...preferred, ...rest],
  })

  // Too few members have room for all the content, so spread it: the group's own name is part of the seed.
  if (roomy.length < neededCount) {
    const spreadCopies = group.kind === 'index' ? Math.max(copies, groupLimits.indexCopies) : copies
    const seed = series + key.slice(key.lastIndexOf('/'))
    return { ...walkWith(spreadOrder(others, seed, neededCount)), copies: spreadCopies }
  }

  // The content fits, so all its groups share one order.
  const rank = rankingForWholeCopies(view, roomy, first)
  const order = spreadOrder(others, series, neededCount).sort((a, b) => rank(a) - rank(b))
  return { ...walkWith(order), copies }
}

/**
 * Ranks the members for content that is kept whole; a lower rank is asked first. `roomy` are the members with room for
 * all of it, and `first` those that were chosen when it was written.
 */
function rankingForWholeCopies(
  { members }: View,
  roomy: readonly RingMember[],
  first: readonly PeerId[],
): (member: RingMember) => number {
  // With exactly two voters, each must be able to serve a bucket alone, so both come before the sleepers.
  const voters = votersOf(members)
  const pair = voters.length === 2 && members.length > 2 ? voters : []

  return (member) => {
    if (!roomy.includes(member)) return ranks.withoutRoom
    if (pair.includes(member)) return ranks.pairedVoter
    return first.includes(member.peer) ? ranks.chosenAtFirst : ranks.withRoom
  }
}

/**
 * Where new content goes if it fits: to the members that have some of it, then to those with the most free space.
 * `freeBytes` is undefined for a member that did not answer. That member is not listed as `crowded`, and is chosen only
 * if it is in `holding`.
 */
export function initialPlaces(
  members: readonly (RingMember & { freeBytes: number | undefined })[],
  { setBytes, copies, holding }: { setBytes: number; copies: number; holding: ReadonlySet<PeerId> },
): Pick<Placement, 'first' | 'crowded'> {
  const roomOf = ({ peer, freeBytes }: (typeof members)[number]): number => {
    // A member that has some of the content always fits, and sorts first. One that did not answer never fits.
    if (holding.has(peer)) return Number.MAX_VALUE
    return freeBytes ?? -1
  }
  const fitting = members.filter((member) => roomOf(member) >= setBytes).sort((a, b) => roomOf(b) - roomOf(a))

  const crowded = members.filter((member) => member.freeBytes !== undefined && !fitting.includes(member))
  return { first: sortedPeers(chooseHolders(fitting, copies)), crowded: sortedPeers(crowded.map(({ peer }) => peer)) }
}

/**
 * True if capacities differ so much that placing ungrouped pins by the ring would fill the members unevenly. Always
 * false above `balancedMembersMax` members.
 */
export function isUneven({ members }: View): boolean {
  const capacities = capacitiesOf(members)
  if (capacities.length > groupLimits.balancedMembersMax) return false

  return Math.max(...capacities) >= 1.25 * Math.min(...capacities)
}

/** The capacities of the members that offer any. */
function capacitiesOf(members: readonly RingMember[]): number[] {
  return members.map(({ capacity }) => capacity).filter((capacity) => capacity > 0)
}

/** Orders members round-robin by zone. Zones, and members within a zone, are drawn in proportion to capacity. */
export function spreadOrder(members: readonly RingMember[], key: string, copies: number): RingMember[] {
  const zones = [...Map.groupBy(members, ({ zone }) => zone)].map(([name, inside]) => ({
    name,
    inside,
    capacity: inside.reduce((sum, { capacity }) => sum + capacity, 0),
  }))

  // Every zone gets the same number of copies, and the remainder goes to those that are drawn first.
  const copiesPerZone = Math.floor(copies / zones.length)
  const extraCopies = copies % zones.length
  const drawnZones = draw(zones, extraCopies, ({ name }) => `${key} zone ${name}`)
  const ordersByZone = drawnZones.map(({ inside }, at) => {
    const zoneCopies = at < extraCopies ? copiesPerZone + 1 : copiesPerZone
    return draw(inside, zoneCopies, ({ peer }) => `${key} ${peer}`)
  })

  const order: RingMember[] = []
  for (let round = 0; order.length < members.length; round++) {
    for (const zone of ordersByZone) {
      if (round < zone.length) order.push(zone[round]!)
    }
  }
  return order
}

/** An order whose first `count` items include each item with a probability close to its share. */
function draw<T extends { capacity: number }>(items: readonly T[], count: number, seedOf: (item: T) => string): T[] {
  const capacities = items.map(({ capacity }) => capacity)
  const shares = sharesOf(capacities, Math.max(1, count))

  // Pareto sampling: sort by the odds of a pseudo-random number, divided by the odds of the item's share.
  const odds = (probability: number): number => probability / (1 - probability + Number.EPSILON)
  const ranked = items.map((item, at) => {
    const uniform = uniformOf(seedOf(item))
    return { item, rank: odds(uniform) / odds(shares[at]!) }
  })

  return ranked.sort((a, b) => a.rank - b.rank).map(({ item }) => item)
}

/** A number strictly between 0 and 1, from the first 48 bits of the seed's hash. */
function uniformOf(seed: string): number {
  const bits = Number.parseInt(sha256Text(seed, 'hex').slice(0, 12), 16)
  return (bits + 0.5) / 2 ** 48
}

/**
 * Shares that add up to `count` and are proportional to capacity, except that none exceeds 1.
 * For example, 2 copies on capacities of 8, 1 and 1 give the shares 1, 0.5 and 0.5.
 */
function sharesOf(capacities: readonly number[], count: number): number[] {
  // Take out the largest members, whose shares would reach 1. The others divide what remains of `count`.
  let remainingCapacity = capacities.reduce((sum, capacity) => sum + capacity, 0)
  let remainingCount = count
  for (const capacity of capacities.toSorted((a, b) => b - a)) {
    const isShareBelowOne = capacity * remainingCount < remainingCapacity
    const isLastMember = capacity === remainingCapacity
    if (remainingCount === 1 || isShareBelowOne || isLastMember) break
    remainingCapacity -= capacity
    remainingCount--
  }

  return capacities.map((capacity) => Math.min(1, (capacity * remainingCount) / remainingCapacity))
}

/** The size up to which a group is filled, and above which a pin is divided into groups. */
export function groupBytesOf({ members }: View): number {
  const capacities = capacitiesOf(members).sort((a, b) => a - b)
  const median = capacities[Math.floor((capacities.length - 1) / 2)] ?? Number.POSITIVE_INFINITY

  const { bytesMin, bytesMax, partsOfMember } = groupLimits
  return Math.max(bytesMin, Math.min(bytesMax, Math.floor(median / partsOfMember)))
}

/** How a machine takes part in holding a folder. */
export type Role = 'preferred' | 'excluded' | 'ordinary'

/** Applies changes to a group's placement. Returns `pin` itself if nothing changes. */
export function withPlacement(pin: GroupPin, changes: Partial<Placement>): GroupPin {
  const placement = changePlacement(pin.group.placement, changes)
  return placement === pin.group.placement ? pin : { ...pin, group: { ...pin.group, placement } }
}

/** The lists with one peer's role changed. Each machine sets only its own, so none needs to know all the others. */
export function roleChange(placement: Placement, peer: PeerId, role: Role): Pick<Placement, 'preferred' | 'excluded'> {
  const listed = (name: 'preferred' | 'excluded'): PeerId[] => {
    const peers = placement[name].filter((other) => other !== peer)
    if (role === name) peers.push(peer)
    return sortedPeers(peers)
  }

  return { preferred: listed('preferred'), excluded: listed('excluded') }
}
