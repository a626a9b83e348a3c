// Chooses the holders of one pin or group. Pure. The targets are the first members in its placement order that can hold it, spread
// over the zones. A target that is not a holder yet is added. A holder that is no longer a target is removed only when every target
// has a confirmed copy, so moving never reduces the copies. A coordinator that sees at most half of the voters may be the one that
// is cut off: it removes no holder, and adds none until the absent voters are past their grace time.
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import { type Candidate, chooseHolders, isEven } from '../choose.ts'

/** A member as a possible holder of this pin. */
export interface Standing {
  /** Confirmed: every block is there, durably, and it answers. */
  holds: boolean
  /** Away for longer than the grace time, or a member no more: not counted, and to be replaced. */
  gone: boolean
  /** A member no more: what it has does not come back. */
  left: boolean
  /** It has no space for it, and so has no copy. */
  full: boolean
  /** Cannot take it, or could not prove that it has it: skipped while others can. */
  unfit: boolean
  /** Asleep, and without the latest revision. It keeps its place and catches up when it wakes. */
  lags?: boolean
}

export interface Situation {
  /** The holders in the record. */
  named: readonly PeerId[]
  copies: number
  /** The members that may hold this pin, in its placement order. */
  walk: readonly Candidate[]
  /** Members of the walk that keep the content anyway: they hold it even if enough others do, and even in a minority. */
  preferred?: readonly PeerId[]
  /** Only for a folder: true for a member whose presence is `always`. */
  staysOn?: ((peer: PeerId) => boolean) | undefined
  standing: (peer: PeerId) => Standing
  /** True while the coordinator sees more than half of the voters. */
  sees: boolean
  /** Without `sees`: the absent voters are past their grace, so copies are added and none is dropped. */
  mayAdd?: boolean
}

export interface Plan {
  /** The members that should hold it, in placement order. */
  target: readonly PeerId[]
  /** The target that passes a folder's changes between the machines at home. */
  server?: PeerId
  /** Targets to ask, and to record once they accept. */
  toAdd: readonly PeerId[]
  /** Holders to remove from the record. */
  toRemove: readonly PeerId[]
  /** True if every target has a confirmed copy. */
  isHeld: boolean
}

export function planPin(situation: Situation): Plan {
  const { named, preferred = [], standing, sees, mayAdd } = situation
  const { target, server } = targetOf(situation)
  const isHeld = target.length > 0 && target.every((peer) => standing(peer).holds)
  const unnamed = target.filter((peer) => !named.includes(peer))
  const chosen = { target, isHeld, ...(server && { server }) }
  const needsNoMajority = (peer: PeerId): boolean => mayAdd || preferred.includes(peer) || peer === server
  if (!sees) return { ...chosen, toAdd: unnamed.filter(needsNoMajority), toRemove: [] }
  const extra = named.filter((peer) => !target.includes(peer))
  return {
    ...chosen,
    toAdd: unnamed,
    // An absent holder may have the last copy, so it stays until the targets have theirs. Without a target, all stay.
    toRemove: extra.filter((peer) => standing(peer).full || (target.length > 0 && (isHeld || standing(peer).left))),
  }
}

function targetOf(situation: Situation): { target: PeerId[]; server: PeerId | undefined } {
  const { named, copies, walk, preferred = [], standing } = situation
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
  target.push(...keptElsewhere(situation, holding, target))
  const server = homeServerOf(situation, able, target)
  if (server && !target.includes(server)) target.push(server)
  // New content does not stay on one machine until another wakes.
  const missing = Math.min(2, copies) - target.filter((peer) => !standing(peer).lags).length
  if (missing <= 0) return { target, server }
  const spare = able.filter(({ peer }) => !target.includes(peer) && !standing(peer).lags)
  const namedFirst = spare.toSorted((a, b) => Number(named.includes(b.peer)) - Number(named.includes(a.peer)))
  return { target: [...target, ...namedFirst.slice(0, missing).map(({ peer }) => peer)], server }
}

/**
 * The machine at home that stays on and holds a folder without having it open, as a NAS does. Machines that open the folder never
 * displace it, even if that exceeds `copies`: without it, laptops that are awake in turn would depend on the other house.
 */
function homeServerOf(situation: Situation, able: readonly Candidate[], target: readonly PeerId[]): PeerId | undefined {
  const { named, copies, walk, preferred = [], staysOn } = situation
  if (!staysOn || copies < 2) return undefined
  const isElsewhere = elsewhereIn(situation)
  const awake = able.flatMap((one) => (one.sleeps || isElsewhere(one) ? [] : one.peer))
  const isOnlyOnSleepers = preferred.length > 0 && walk.every(({ peer, sleeps }) => sleeps || !preferred.includes(peer))
  const servers = awake.filter((peer) => !preferred.includes(peer) && (isOnlyOnSleepers || staysOn(peer)))
  const chosen = servers.filter((peer) => target.includes(peer))
  const isDisplaced = chosen.length === 0 && (preferred.length > 1 || !awake.some((peer) => target.includes(peer)))
  const candidates = isDisplaced ? servers : chosen
  return candidates.find((peer) => named.includes(peer)) ?? candidates[0]
}

/** A test for storage machines, and for members in a zone where nobody has the content open. */
function elsewhereIn({ walk, preferred = [] }: Situation): (member: Candidate) => boolean {
  const homes = new Set(walk.flatMap(({ peer, zone }) => (preferred.includes(peer) ? [zone] : [])))
  return ({ zone, isStorage }) => isStorage || (homes.size > 0 && !homes.has(zone))
}

/**
 * Holders outside the target that keep their copies all the same. A copy on a storage machine, or in a zone where nobody has the
 * content open, gives way to another such copy and to the first one at home, and never to one more.
 */
function keptElsewhere(situation: Situation, holding: readonly Candidate[], target: readonly PeerId[]): PeerId[] {
  const { walk, copies } = situation
  const isElsewhere = elsewhereIn(situation)
  const elsewhere = holding.filter(isElsewhere)
  const staying = walk.filter((one) => isElsewhere(one) && target.includes(one.peer))
  const missing = Math.min(elsewhere.length, Math.max(1, copies - 1)) - staying.length
  return elsewhere.flatMap(({ peer }) => (target.includes(peer) ? [] : [peer])).slice(0, Math.max(0, missing))
}

export interface OnRing extends Omit<Situation, 'walk'> {
  /** The first `most` members in the placement order. */
  candidates: (most: number) => readonly Candidate[]
  /** Members that pinned it for others to hold. */
  gaveAway: ReadonlySet<PeerId>
}

/** Plans over as much of the ring's walk as it takes. */
export function planOnRing({ candidates, gaveAway, ...situation }: OnRing): Plan {
  const { copies, named, standing } = situation
  const mayHold = ({ peer }: Candidate) => !gaveAway.has(peer)
  // The first candidates cover all zones, and are nearly always enough.
  const first = candidates(limits.pinCandidatesFirst)
  const plan = planPin({ ...situation, walk: first.filter(mayHold) })
  const zonesOf = (some: readonly Candidate[]) => some.map(({ zone }) => zone)
  const chosen = first.filter(({ peer }) => plan.target.includes(peer))
  const isEnough =
    first.length < limits.pinCandidatesFirst || (chosen.length >= copies && isEven(zonesOf(chosen), zonesOf(first)))
  const whole = isEnough ? plan : planPin({ ...situation, walk: candidates(Number.POSITIVE_INFINITY).filter(mayHold) })
  // While it has no holder, the machine that pinned it still has its own copy.
  if (whole.target.length > 0 || !named.some((peer) => standing(peer).holds)) return whole
  // A member that offloaded it takes it back, or its last holder could never leave. One that has a copy is preferred.
  const able = candidates(Number.POSITIVE_INFINITY).filter((one) => !mayHold(one) && canHold(standing(one.peer)))
  const taker = able.find(({ peer }) => standing(peer).holds) ?? able[0]
  return taker ? planPin({ ...situation, copies: 1, walk: [taker] }) : whole
}

function canHold({ holds, gone, unfit }: Standing): boolean {
  return !gone && (holds || !unfit)
}
