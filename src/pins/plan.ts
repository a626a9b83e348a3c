// What is to be done about one pin, decided from what its driver knows: pure. The members that shall hold it are the first of
// the ring's walk that can, over as many zones as there are. Whoever shall and is not named yet is asked, and named when it
// has room; whoever is named and need not hold any more stays until all that shall have confirmed every block. So copies
// never become fewer by moving. A driver that sees no more than half of the voters drops nothing, and adds nothing while it
// waits for them: it may be the one that is cut off.
import { limits } from '../core/limits.ts'
import type { PeerId } from '../core/peer.ts'
import { type Candidate, chooseHolders, isEven } from './choose.ts'

/** What a driver thinks of a member as a holder of this pin. */
export interface Standing {
  /** Confirmed: every block is there, durably, and it answers. */
  holds: boolean
  /** Away for longer than the grace time, or a member no more: not counted, and to be replaced. */
  gone: boolean
  /** A member no more: what it has does not come back. */
  left: boolean
  /** Says that it has no room for it, and so has not got it. */
  full: boolean
  /** Cannot take it, or could not prove that it has it: passed over while others can. */
  unfit: boolean
  /** Asleep, and without the latest revision. It keeps its place and catches up when it wakes. */
  lags?: boolean
}

export interface Situation {
  /** Members named by the record. */
  named: readonly PeerId[]
  copies: number
  /** Members that may hold anything, in the ring's order for this pin. Those that shall not hold this one are left out. */
  walk: readonly Candidate[]
  /** Members of the walk that keep the content anyway: they hold it even if enough others do, and even in a minority. */
  preferred?: readonly PeerId[]
  standing: (peer: PeerId) => Standing
  /** True while the driver sees more than half of the voters. */
  sees: boolean
  /** Without `sees`: the absent voters are past their grace, so copies are added and none is dropped. */
  mayAdd?: boolean
}

export interface Plan {
  /** Who shall hold it, in ring order. */
  target: readonly PeerId[]
  /** Members to be asked to hold it, and named when they do. */
  toAdd: readonly PeerId[]
  /** Named members that need not hold it any more: to be taken off the record. */
  toRemove: readonly PeerId[]
  /** True if every member that shall hold it does. */
  isHeld: boolean
}

export function planPin(situation: Situation): Plan {
  const { named, preferred = [], standing, sees, mayAdd } = situation
  const target = targetOf(situation)
  const isHeld = target.length > 0 && target.every((peer) => standing(peer).holds)
  const unnamed = target.filter((peer) => !named.includes(peer))
  if (!sees)
    return { target, toAdd: unnamed.filter((peer) => mayAdd || preferred.includes(peer)), toRemove: [], isHeld }
  const extra = named.filter((peer) => !target.includes(peer))
  return {
    target,
    toAdd: unnamed,
    // Who is away stays named until others have it: it may have the last copy. Nobody to hold it is no reason to remove either.
    toRemove: extra.filter((peer) => standing(peer).full || (target.length > 0 && (isHeld || standing(peer).left))),
    isHeld,
  }
}

function targetOf({ named, copies, walk, preferred = [], standing }: Situation): PeerId[] {
  const able = walk.filter(({ peer }) => canHold(standing(peer)))
  // What went to others while a member slept stays there when it wakes, unless that member adds a zone.
  const holding = able.filter(({ peer }) => named.includes(peer))
  const isPassedOver = ({ peer, zone, sleeps, isStorage }: Candidate): boolean =>
    sleeps === true &&
    !named.includes(peer) &&
    !preferred.includes(peer) &&
    holding.some((one) => one.zone === zone && one.isStorage === isStorage)
  const chosen = chooseHolders(holding.length < copies ? able : able.filter((one) => !isPassedOver(one)), copies)
  const target = [...chosen, ...preferred.filter((peer) => !chosen.includes(peer) && canHold(standing(peer)))]
  target.push(...keptElsewhere({ walk, preferred, copies }, holding, target))
  // New content does not stay on one machine until another wakes.
  const missing = Math.min(2, copies) - target.filter((peer) => !standing(peer).lags).length
  if (missing <= 0) return target
  const spare = able.filter(({ peer }) => !target.includes(peer) && !standing(peer).lags)
  const namedFirst = spare.toSorted((a, b) => Number(named.includes(b.peer)) - Number(named.includes(a.peer)))
  return [...target, ...namedFirst.slice(0, missing).map(({ peer }) => peer)]
}

/**
 * Holders outside the target that keep their copies all the same. A copy on a storage machine, or in a zone where nobody has the
 * content open, gives way to another such copy and to the first one at home, and never to one more.
 */
function keptElsewhere(
  { walk, preferred = [], copies }: Pick<Situation, 'walk' | 'preferred' | 'copies'>,
  holding: readonly Candidate[],
  target: readonly PeerId[],
): PeerId[] {
  const homes = new Set(walk.flatMap(({ peer, zone }) => (preferred.includes(peer) ? [zone] : [])))
  const isElsewhere = ({ zone, isStorage }: Candidate): boolean => isStorage || (homes.size > 0 && !homes.has(zone))
  const elsewhere = holding.filter(isElsewhere)
  const staying = walk.filter((one) => isElsewhere(one) && target.includes(one.peer))
  const missing = Math.min(elsewhere.length, Math.max(1, copies - 1)) - staying.length
  return elsewhere.flatMap(({ peer }) => (target.includes(peer) ? [] : [peer])).slice(0, Math.max(0, missing))
}

export interface OnRing extends Omit<Situation, 'walk'> {
  /** The first of the ring's walk for this pin, so many at most. */
  candidates: (most: number) => readonly Candidate[]
  /** Members that pinned it for others to hold. */
  gaveAway: ReadonlySet<PeerId>
}

/** Plans over as much of the ring's walk as it takes. */
export function planOnRing({ candidates, gaveAway, ...situation }: OnRing): Plan {
  const { copies, named, standing } = situation
  const mayHold = ({ peer }: Candidate) => !gaveAway.has(peer)
  // The first of the walk are of all zones; nearly always they are enough.
  const first = candidates(limits.pinCandidatesFirst)
  const plan = planPin({ ...situation, walk: first.filter(mayHold) })
  const zonesOf = (some: readonly Candidate[]) => some.map(({ zone }) => zone)
  const chosen = first.filter(({ peer }) => plan.target.includes(peer))
  const isEnough =
    first.length < limits.pinCandidatesFirst || (chosen.length >= copies && isEven(zonesOf(chosen), zonesOf(first)))
  const whole = isEnough ? plan : planPin({ ...situation, walk: candidates(Number.POSITIVE_INFINITY).filter(mayHold) })
  // Where nobody holds it yet it is still with whoever pinned it.
  if (whole.target.length > 0 || !named.some((peer) => standing(peer).holds)) return whole
  // One of those that gave it away takes it back, or whoever has it could never leave. One that has it already keeps it.
  const able = candidates(Number.POSITIVE_INFINITY).filter((one) => !mayHold(one) && canHold(standing(one.peer)))
  const taker = able.find(({ peer }) => standing(peer).holds) ?? able[0]
  return taker ? planPin({ ...situation, copies: 1, walk: [taker] }) : whole
}

function canHold({ holds, gone, unfit }: Standing): boolean {
  return !gone && (holds || !unfit)
}
