// Chooses the members that should hold a pin. Pure. The input is the *walk*: the eligible members in the pin's
// placement order. The first are taken, spread over as many zones as possible. The choice is deterministic, so
// coordinators that cannot reach each other add and remove the same holders if they see the same ring and members.
import type { PeerId } from '../../core/peer.ts'

export interface Candidate {
  peer: PeerId
  zone: string
  /** The member is online only sometimes. */
  sleeps?: true
  /** A storage machine, which may be in another house even if its zone does not say so. */
  isStorage?: true
}

/**
 * Picks up to `copies` members in walk order, each from the least-used zone that still has a candidate. The first pick
 * is a member that stays on, if there is one. Among equally used zones, one storage machine and one other machine come
 * before a second of either kind. The walk must list each peer once.
 */
export function chooseHolders(walk: readonly Candidate[], copies: number): PeerId[] {
  const remaining = [...walk]
  const chosen: PeerId[] = []
  const countByZone = new Map<string, number>()
  const chosenKinds = new Set<Candidate['isStorage']>()

  // Lower is better. The zone decides, and the kind of machine breaks ties.
  const rank = ({ zone, isStorage }: Candidate): number =>
    2 * (countByZone.get(zone) ?? 0) + Number(chosenKinds.has(isStorage))

  while (chosen.length < copies && remaining.length > 0) {
    let bestIndex = chosen.length === 0 ? firstStayingOn(remaining) : 0
    for (const [at, candidate] of remaining.entries()) {
      if (rank(candidate) < rank(remaining[bestIndex]!)) bestIndex = at
    }

    const [{ peer, zone, isStorage }] = remaining.splice(bestIndex, 1) as [Candidate]
    chosenKinds.add(isStorage)
    countByZone.set(zone, (countByZone.get(zone) ?? 0) + 1)
    chosen.push(peer)
  }

  return chosen
}

/** The index of the first member that stays on, or 0 if there is none. */
function firstStayingOn(walk: readonly Candidate[]): number {
  const at = walk.findIndex(({ sleeps }) => !sleeps)
  return Math.max(0, at)
}

/**
 * True if `chosen` is spread over `zones` as evenly as possible, so that more candidates could not improve it. `chosen`
 * has the zone of each chosen member.
 */
export function isEven(chosen: readonly string[], zones: readonly string[]): boolean {
  const taken = new Map(zones.map((zone) => [zone, 0]))
  for (const zone of chosen) taken.set(zone, (taken.get(zone) ?? 0) + 1)
  return Math.max(...taken.values()) <= Math.min(...taken.values()) + 1
}
