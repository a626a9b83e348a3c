// The ring assigns partitions (fixed ranges of key hashes) to owners. The method is consistent hashing with virtual
// nodes (Karger and others 1997) on fixed partitions, spread over zones. A member's *tokens* are its positions.
//
// The ring is computed from the member list alone and ignores liveness. So all peers with the same *epoch*, a hash of
// that list, agree without communicating. Pure, apart from a cache by epoch.
//
// Some members may be often off. Each partition then gets an *anchor*: a first owner that stays on.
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
  /** By partition, the index of the always-on member that is its first owner. Undefined if all members stay on. */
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

    this.#anchors = anchorsOf(holders)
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

    // Make each anchor the first owner of its partition, and keep the owners spread evenly over the zones.
    for (const [partition, anchor] of this.#anchors?.entries() ?? []) {
      const from = partition * this.#width
      const ownersOfPartition = this.#rows.subarray(from, from + this.#width)
      putFirst(ownersOfPartition, anchor, this.#tokenOrder.zones)
    }
  }
}

/** For each partition, the index in `holders` of its anchor. Undefined if all holders stay on, so none is needed. */
function anchorsOf(holders: readonly RingMember[]): Uint16Array | undefined {
  const alwaysOn = votersOf(holders)
  if (alwaysOn.length === holders.length) return undefined

  // The anchors are the first owners on a second ring, which has only the members that stay on, all in one zone.
  const allInZoneZero = new Uint16Array(alwaysOn.length)
  const secondRing = orderTokens(allInZoneZero, alwaysOn.map(tokensOf))
  const firstOwners = ownerRows(secondRing, 1)

  // `firstOwners` has indices into `alwaysOn`, so convert them.
  const indicesInHolders = alwaysOn.map((member) => holders.indexOf(member))
  return firstOwners.map((index) => indicesInHolders[index]!)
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
