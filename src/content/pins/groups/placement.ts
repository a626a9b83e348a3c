// Computes a group's *walk*: the order in which members are asked to hold the group. Pure. There are two cases:
// - The content (a folder or a large pin) fits on enough members. All its groups then have the same order, so that each
//   holder has all of it.
// - Otherwise the content is *spread*: each group has its own order.
//
// Orders are drawn so that all members fill at the same rate (Pareto order sampling, Rosén 1997), and a change of
// members moves few groups. *Preferred* members keep the content anyway. record.ts explains the fields of a placement.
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
/** Capacities are uneven if the largest is at least this many times the smallest. */
const unevenRatio = 1.25

export function walkOfGroup(view: View, { key, group, copies, except }: PlacedGroup): GroupWalk {
  const { placement } = group

  // Preferred members come first. The others that offer space have to supply the remaining copies.
  const allowed = view.members.filter(({ peer }) => !except.has(peer))
  const preferredMembers = allowed.filter(({ peer }) => placement.preferred.includes(peer))
  const preferred = preferredMembers.map(({ peer }) => peer)
  const others = allowed.filter(({ peer, capacity }) => capacity > 0 && !preferred.includes(peer))
  const remainingCopies = Math.min(others.length, Math.max(0, copies - preferred.length))

  const roomy = others.filter((member) => hasRoomForAll(member, placement))
  if (roomy.length < remainingCopies) {
    // Spread the content. The seed that all its groups share (`series`) is extended by this group's own name.
    const seed = placement.series + key.slice(key.lastIndexOf('/'))
    const order = spreadOrder(others, seed, remainingCopies)
    const spreadCopies = group.kind === 'index' ? Math.max(copies, groupLimits.indexCopies) : copies
    return { preferred, walk: [...preferredMembers, ...order], copies: spreadCopies }
  }

  // The content fits, so all its groups share one order.
  const rank = rankingForWholeCopies(view, roomy, placement.first)
  const order = spreadOrder(others, placement.series, remainingCopies).sort((a, b) => rank(a) - rank(b))
  return { preferred, walk: [...preferredMembers, ...order], copies }
}

/** True if the member is large enough for all the content, and was not too full for it when the group was written. */
function hasRoomForAll({ peer, capacity }: RingMember, { setBytes, crowded }: Placement): boolean {
  return capacity >= setBytes && !crowded.includes(peer)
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
  // Voters are the members that stay on. If exactly two of a larger cluster do, each must be able to serve a bucket
  // alone, so both come before the members that are often off.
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

  return Math.max(...capacities) >= unevenRatio * Math.min(...capacities)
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
  // Starting with the largest, each member whose share would reach 1 takes one whole copy and leaves the calculation.
  // The other members divide the remaining copies. At least one member and one copy always remain.
  let remainingCapacity = capacities.reduce((sum, capacity) => sum + capacity, 0)
  let remainingCount = count
  for (const capacity of capacities.toSorted((a, b) => b - a)) {
    const isLastMember = capacity === remainingCapacity
    if (isLastMember || remainingCount === 1) break

    const isShareBelowOne = capacity * remainingCount < remainingCapacity
    if (isShareBelowOne) break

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
