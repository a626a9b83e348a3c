// The order in which members are asked to hold a group. Pure. Content that fits on enough members follows one walk of the
// ring, so that each holder has all of it. Other content is spread: each group has its own order, drawn so that all members
// fill at the same rate (Pareto order sampling, Rosén 1997). A change of members moves few groups in either case.
import { sha256Text } from '../../core/block.ts'
import { partitionOf } from '../../core/keyspace.ts'
import type { RingMember, View } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import { ringOf } from '../../placement/ring.ts'
import type { Candidate } from '../choose.ts'
import { groupLimits } from './limits.ts'
import type { Group } from './record.ts'

export interface GroupWalk {
  /** Everybody who may hold the group, preferred holders first. */
  walk: Candidate[]
  /** Hold it even if enough others do. */
  preferred: PeerId[]
  /** Copies to make; more than were asked for if it is the metadata of spread content. */
  copies: number
}

export interface PlacedGroup {
  key: string
  group: Pick<Group, 'kind' | 'placement'>
  copies: number
  /** Members that must not or cannot hold it. */
  except: ReadonlySet<PeerId>
}

export function walkOfGroup(view: View, { key, group, copies, except }: PlacedGroup): GroupWalk {
  const { series, setBytes, crowded, preferred: named } = group.placement
  const allowed = view.members.filter(({ peer }) => !except.has(peer))
  const preferred = allowed.filter(({ peer }) => named.includes(peer))
  const others = allowed.filter(({ peer, capacity }) => capacity > 0 && !named.includes(peer))
  const roomy = others.filter(({ peer, capacity }) => capacity >= setBytes && !crowded.includes(peer))
  const needed = Math.min(others.length, Math.max(0, copies - preferred.length))
  const first = { preferred: preferred.map(({ peer }) => peer) }
  if (roomy.length < needed) {
    const wide = group.kind === 'index' ? Math.max(copies, groupLimits.indexCopies) : copies
    return {
      ...first,
      walk: [...preferred, ...spreadOrder(others, series + key.slice(key.lastIndexOf('/')), needed)],
      copies: wide,
    }
  }
  const ring = ringOf(view).owners(partitionOf(`pin/${series}`), view.members.length)
  const rank = new Map(ring.map((peer, at) => [peer, at + ring.length]))
  for (const { peer } of roomy) rank.set(peer, rank.get(peer)! - ring.length)
  const ordered = others.sort((a, b) => rank.get(a.peer)! - rank.get(b.peer)!)
  return { ...first, walk: [...preferred, ...ordered], copies }
}

/** Zones take turns; zones and the members within them are drawn in proportion to their capacity. */
export function spreadOrder(members: readonly RingMember[], key: string, copies: number): RingMember[] {
  const zones = [...Map.groupBy(members, ({ zone }) => zone)].map(([name, inside]) => ({
    name,
    inside,
    capacity: inside.reduce((sum, { capacity }) => sum + capacity, 0),
  }))
  // Every zone gets the same number of copies, and the remainder goes to those that are drawn first.
  const [each, rest] = [Math.floor(copies / zones.length), copies % zones.length]
  const turns = draw(zones, rest, ({ name }) => `${key} zone ${name}`).map(({ inside }, at) =>
    draw(inside, each + Number(at < rest), ({ peer }) => `${key} ${peer}`),
  )
  const order: RingMember[] = []
  for (let round = 0; order.length < members.length; round++)
    for (const zone of turns) if (round < zone.length) order.push(zone[round]!)
  return order
}

/** An order whose first `count` items include each item with a probability close to its share. */
function draw<T extends { capacity: number }>(items: readonly T[], count: number, seedOf: (item: T) => string): T[] {
  const shares = sharesOf(
    items.map(({ capacity }) => capacity),
    Math.max(1, count),
  )
  const odds = (probability: number): number => probability / (1 - probability + Number.EPSILON)
  const ranked = items.map((item, at) => {
    const uniform = (Number.parseInt(sha256Text(seedOf(item), 'hex').slice(0, 12), 16) + 0.5) / 2 ** 48
    return { item, rank: odds(uniform) / odds(shares[at]!) }
  })
  return ranked.sort((a, b) => a.rank - b.rank).map(({ item }) => item)
}

/** Shares that add up to `count` and are proportional to capacity, except that none exceeds 1. */
function sharesOf(capacities: readonly number[], count: number): number[] {
  let left = capacities.reduce((sum, capacity) => sum + capacity, 0)
  let open = count
  for (const capacity of capacities.toSorted((a, b) => b - a)) {
    if (open === 1 || capacity * open < left || capacity === left) break
    left -= capacity
    open--
  }
  return capacities.map((capacity) => Math.min(1, (capacity * open) / left))
}

/** The size up to which a group is filled, and above which a pin is divided into groups. */
export function groupBytesOf({ members }: View): number {
  const capacities = members.flatMap(({ capacity }) => (capacity > 0 ? [capacity] : [])).sort((a, b) => a - b)
  const median = capacities[Math.floor((capacities.length - 1) / 2)] ?? Number.POSITIVE_INFINITY
  const { bytesMin, bytesMax, partsOfMember } = groupLimits
  return Math.max(bytesMin, Math.min(bytesMax, Math.floor(median / partsOfMember)))
}
