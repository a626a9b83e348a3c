// The ring assigns partitions (fixed ranges of key hashes) to owners. It is computed from the member list alone and
// ignores liveness, so all peers with the same epoch agree without communicating. Pure, apart from a cache by epoch.
// The method is consistent hashing with virtual nodes (Karger and others 1997) on fixed partitions, spread over zones.
// An *epoch* is a hash of the member list, and *tokens* are a member's positions on the ring. If some members are often
// off, each partition gets an *anchor*: a first owner among the *voters*, which are the members that stay on.
import { Lru } from '../../base/lru.ts'
import { limits, partitionCount } from '../../core/limits.ts'
import { epochOf, type RingMember, type View, votersOf } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import { tokensOf } from './tokens.ts'
import { orderTokens, ownerRows, putFirst, type TokenOrder } from './walk.ts'

/** A partition whose owners change, with its added (`gained`) and removed (`lost`) owners, in ring order. */
export interface Move {
  partition: number
  gained: PeerId[]
  lost: PeerId[]
}

/**
 * Builds a view (a sorted member list with its epoch) from members in any order. A duplicate peer or an invalid
 * capacity is a bug, and throws.
 */
export function viewOf(members: Iterable<RingMember>): View {
  const sorted = [...members].map(({ peer, zone, capacity, sleeps, isStorage }) =>
    Object.freeze({ peer, zone, capacity, ...(sleeps && { sleeps }), ...(isStorage && { isStorage }) }),
  )
  sorted.sort((a, b) => (a.peer < b.peer ? -1 : 1))

  for (const [index, { peer, capacity }] of sorted.entries()) {
    if (peer === sorted[index - 1]?.peer) throw new Error(`${peer} is in the view twice`)
    if (!Number.isSafeInteger(capacity) || capacity < 0) throw new Error(`${peer} has a capacity of ${capacity} bytes`)
  }
  if (sorted.length > limits.membersMax) throw new Error(`a view of ${sorted.length} members is too large`)

  return Object.freeze({ epoch: epochOf(sorted), members: Object.freeze(sorted) })
}

const rings = new Lru<string, Ring>(limits.ringsKept)
/**
 * A ring also lives as long as its view. While many members join, every request goes through more views than `rings`
 * holds, and each would evict the one that is needed next.
 */
const ringsInUse = new WeakMap<View, Ring>()

/** The ring of a view. Rings are cached by epoch, so repeated calls are cheap. */
export function ringOf(view: View): Ring {
  const known = ringsInUse.get(view)
  if (known) return known

  const ring = rings.get(view.epoch) ?? new Ring(view)
  ringsInUse.set(view, ring)
  rings.set(view.epoch, ring)
  return ring
}

export class Ring {
  readonly #peers: readonly PeerId[]
  readonly #tokenOrder: TokenOrder
  /** By partition, the index of the always-on member that is its first owner. Undefined if all owners are voters. */
  readonly #anchors: Uint16Array | undefined
  /** The first `#width` owners of every partition, as indices into `#peers`. Widened on demand. */
  #rows: Uint16Array = new Uint16Array()
  #width = 0
  #primaries: Map<PeerId, number> | undefined

  constructor(view: View) {
    const holders = view.members.filter(({ capacity }) => capacity > 0)
    const zones = [...new Set(holders.map(({ zone }) => zone))]
    const zoneIndices = new Map(zones.map((zone, index) => [zone, index]))

    this.#peers = holders.map(({ peer }) => peer)
    this.#tokenOrder = orderTokens(
      Uint16Array.from(holders, ({ zone }) => zoneIndices.get(zone)!),
      holders.map(tokensOf),
    )

    const voters = votersOf(holders)
    if (voters.length === holders.length) return

    // The anchors come from a second ring, which has only the voters, all in one zone.
    const indices = voters.map((member) => holders.indexOf(member))
    const voterOrder = orderTokens(new Uint16Array(voters.length), voters.map(tokensOf))
    this.#anchors = ownerRows(voterOrder, 1).map((at) => indices[at]!)
  }

  /** The owners of a partition, primary first: n distinct members, or all members with capacity if there are fewer. */
  owners(partition: number, n: number): readonly PeerId[] {
    if (!Number.isInteger(partition) || partition < 0 || partition >= partitionCount)
      throw new RangeError(`there is no partition ${partition}`)

    const count = Math.min(n, this.#peers.length)
    this.#widen(count)
    const from = partition * this.#width

    // A plain loop for speed: finding the partitions that two peers share calls this for every partition.
    const owners: PeerId[] = []
    for (let at = from; at < from + count; at++) owners.push(this.#peers[this.#rows[at]!]!)
    return owners
  }

  /** The fraction (0 to 1) of all partitions of which this peer is the primary owner. */
  share(peer: PeerId): number {
    this.#primaries ??= this.#countPrimaries()
    return (this.#primaries.get(peer) ?? 0) / partitionCount
  }

  #countPrimaries(): Map<PeerId, number> {
    const counts = new Map<PeerId, number>()
    for (let partition = 0; partition < partitionCount; partition++) {
      for (const peer of this.owners(partition, 1)) counts.set(peer, (counts.get(peer) ?? 0) + 1)
    }
    return counts
  }

  // The width grows in powers of two, so the rows are recomputed only a few times, whatever counts are requested.
  #widen(count: number): void {
    if (count <= this.#width) return

    this.#width = Math.min(2 ** Math.ceil(Math.log2(count)), this.#peers.length)
    this.#rows = ownerRows(this.#tokenOrder, this.#width)

    for (const [partition, anchor] of this.#anchors?.entries() ?? []) {
      const from = partition * this.#width
      putFirst(this.#rows.subarray(from, from + this.#width), anchor, this.#tokenOrder.zones)
    }
  }
}

/** The partitions whose n owners differ between two views, in order. */
export function movesBetween(from: View, to: View, n: number): Move[] {
  const moves: Move[] = []
  if (from.epoch === to.epoch) return moves

  const before = ringOf(from)
  const after = ringOf(to)

  for (let partition = 0; partition < partitionCount; partition++) {
    const oldOwners = before.owners(partition, n)
    const newOwners = after.owners(partition, n)
    const gained = newOwners.filter((peer) => !oldOwners.includes(peer))
    const lost = oldOwners.filter((peer) => !newOwners.includes(peer))
    if (gained.length > 0 || lost.length > 0) moves.push({ partition, gained, lost })
  }

  return moves
}
