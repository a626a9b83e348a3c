// Chooses the members that a member stays connected to. Pure.
//
// In a small cluster, everybody connects to everybody. In a large one, that would take hundreds of connections each.
// There the members are arranged in several circles, each ordered by a different hash of their IDs, and a member
// connects to its two neighbours in every circle. As a result:
// - All members have about equally many connections, and any two members are a few hops apart.
// - Both ends choose the same connections without coordination.
// - A member that joins or leaves affects only two neighbours per circle.
//
// From Law and Siu, "Distributed construction of random expander networks" (2003).

import type { PeerId } from '../../core/peer.ts'
import { memberLimits } from './limits.ts'

const fullCircle = 2 ** 32

/**
 * The union of two sets of neighbours of `self`: among the live members, so that they stay connected to each other, and
 * among all members, so that the return of a dead member is noticed.
 */
export function neighboursOf(self: PeerId, others: readonly PeerId[], dead: ReadonlySet<PeerId>): Set<PeerId> {
  const amongAll = neighboursAmong(self, others)
  // Without dead members both sets are equal, so the second need not be computed.
  const living = dead.size > 0 ? others.filter((peer) => !dead.has(peer)) : []
  return amongAll.union(neighboursAmong(self, living))
}

/** The neighbours of `self` among `others`, which must contain neither `self` nor duplicates. */
export function neighboursAmong(self: PeerId, others: readonly PeerId[]): Set<PeerId> {
  if (others.length <= memberLimits.meshFullMax) return new Set(others)

  const ownSeed = seedOf(self)
  const seeds = others.map(seedOf)
  const chosen = new Set<PeerId>()
  for (let circle = 0; circle < memberLimits.meshCircles; circle++) {
    const { first, last } = neighboursInCircle(circle, { peer: self, seed: ownSeed }, { others, seeds })
    chosen.add(first)
    chosen.add(last)
  }

  return chosen
}

/**
 * Going once around a circle from `self`, its neighbours are the first member that it meets and the last one. Members
 * with the same position are ordered by ID. `seeds` has the seed of each of the `others`, in the same order.
 */
function neighboursInCircle(
  circle: number,
  self: { peer: PeerId; seed: number },
  { others, seeds }: { others: readonly PeerId[]; seeds: readonly number[] },
): { first: PeerId; last: PeerId } {
  const start = placeOf(self.seed, circle)
  const first = { peer: others[0]!, distance: Number.POSITIVE_INFINITY }
  const last = { peer: others[0]!, distance: Number.NEGATIVE_INFINITY }

  for (let at = 0; at < others.length; at++) {
    const peer = others[at]!
    // `>>> 0` takes the difference modulo 2^32, which is the distance going forward around the circle.
    let distance = (placeOf(seeds[at]!, circle) - start) >>> 0
    // A member at our own position with a lower ID is just behind us, so we meet it after a whole round.
    if (distance === 0 && peer < self.peer) distance = fullCircle

    if (comesBefore(peer, distance, first)) {
      first.peer = peer
      first.distance = distance
    }
    if (comesAfter(peer, distance, last)) {
      last.peer = peer
      last.distance = distance
    }
  }

  return { first: first.peer, last: last.peer }
}

interface Position {
  peer: PeerId
  distance: number
}

function comesBefore(peer: PeerId, distance: number, other: Position): boolean {
  return distance === other.distance ? peer < other.peer : distance < other.distance
}

function comesAfter(peer: PeerId, distance: number, other: Position): boolean {
  return distance === other.distance ? peer > other.peer : distance > other.distance
}

// FNV-1a. The hash only needs to be cheap and the same on every peer.
function seedOf(peer: PeerId): number {
  let seed = 0x811c9dc5
  for (let at = 0; at < peer.length; at++) seed = Math.imul(seed ^ peer.charCodeAt(at), 0x01000193)
  return seed
}

/** A member's 32-bit position in a circle, mixed as in MurmurHash3. */
function placeOf(seed: number, circle: number): number {
  let place = seed ^ Math.imul(circle + 1, 0x9e3779b1)
  place = Math.imul(place ^ (place >>> 16), 0x85ebca6b)
  place = Math.imul(place ^ (place >>> 13), 0xc2b2ae35)
  return (place ^ (place >>> 16)) >>> 0
}
