// Chooses the holders of one pin or group. Pure.
//
// - The *targets* are the first members in the pin's placement order that can hold it, spread over the zones.
// - A holder is *named* if the pin's record lists it. A target that is not named yet is added.
// - A named holder that is no longer a target is removed only when every target has a confirmed copy, so moving never
//   reduces the copies. The exceptions are holders that are full or have left.
// - A coordinator that sees at most half of the voters may itself be cut off. It removes no holder, and adds few.
//
// A *sleeper* is a machine that is often off, such as a laptop. A *preferred* member stores the content anyway, for
// example because it has the folder open. `offSiteTest` defines *off-site*.

import type { PeerId } from '../../../core/peer.ts'
import { type Candidate, chooseHolders, isEven } from '../choose.ts'
import { pinLimits } from '../limits.ts'

/** A member as a possible holder of this pin. */
export interface Standing {
  /** The member is online and has confirmed a complete, durable copy. */
  holds: boolean
  /** The member has left, or is away beyond its grace period. Its copy does not count and is replaced. */
  gone: boolean
  /** The member has left the cluster, so its copy will not return. */
  left: boolean
  /** The member has no space for the pin, and so has no current copy. */
  full: boolean
  /** The member cannot take the pin, or failed to prove its copy. It is not chosen unless `holds` is true. */
  unfit: boolean
  /** The member is asleep and lacks the latest revision. It stays a target, and catches up when it wakes. */
  lags?: boolean
}

export interface Situation {
  /** The holders in the record. */
  named: readonly PeerId[]
  copies: number
  /** The members that may hold this pin, in its placement order. */
  walk: readonly Candidate[]
  /** Members that store the content anyway. They become holders even beyond `copies`, and even without a majority. */
  preferred?: readonly PeerId[]
  /** Only for a folder: true for a member whose presence is `always`. */
  staysOn?: ((peer: PeerId) => boolean) | undefined
  standing: (peer: PeerId) => Standing
  /** True while the coordinator sees more than half of the voters, and no outdated member. */
  sees: boolean
  /** Applies if `sees` is false: copies may be added, but not removed. */
  mayAdd?: boolean
}

export interface Plan {
  /** The members that should hold the pin. */
  target: readonly PeerId[]
  /** The always-on target through which the on-site machines exchange a folder's changes (see `homeServerOf`). */
  server?: PeerId
  /** Targets to ask, and to record once they accept. */
  toAdd: readonly PeerId[]
  /** Holders to remove from the record. */
  toRemove: readonly PeerId[]
  /** True if every target has a confirmed copy. */
  isHeld: boolean
}

/** How many targets should have the latest revision, if the pin asks for that many copies. */
const upToDateCopiesMin = 2

export function planPin(situation: Situation): Plan {
  const { named, preferred = [], standing, sees: seesMajority, mayAdd } = situation
  const { target, server } = targetOf(situation)
  const isHeld = target.length > 0 && target.every((peer) => standing(peer).holds)
  const unnamed = target.filter((peer) => !named.includes(peer))
  const chosen: Pick<Plan, 'target' | 'isHeld' | 'server'> = { target, isHeld }
  if (server) chosen.server = server

  if (!seesMajority) {
    const needsNoMajority = (peer: PeerId): boolean => mayAdd || preferred.includes(peer) || peer === server
    return { ...chosen, toAdd: unnamed.filter(needsNoMajority), toRemove: [] }
  }

  // A surplus holder, even an offline one, may have the last copy, so it stays until all targets have theirs. A full
  // holder is removed at once, and so is one that has left, provided that there is a target.
  const isRemovable = (peer: PeerId): boolean => {
    if (standing(peer).full || isHeld) return true
    return target.length > 0 && standing(peer).left
  }
  const surplus = named.filter((peer) => !target.includes(peer))
  return { ...chosen, toAdd: unnamed, toRemove: surplus.filter(isRemovable) }
}

function targetOf(situation: Situation): { target: PeerId[]; server: PeerId | undefined } {
  const { named, copies, walk, preferred = [], standing } = situation
  const ableMembers = walk.filter(({ peer }) => canHold(standing(peer)))
  const ableHolders = ableMembers.filter(({ peer }) => named.includes(peer))

  // Choose as many members as there should be copies.
  const hasEnoughHolders = ableHolders.length >= copies
  const eligible = hasEnoughHolders
    ? ableMembers.filter((member) => !isPassedOver(situation, ableHolders, member))
    : ableMembers
  const chosen = chooseHolders(eligible, copies)

  // Four rules may add targets beyond that number. Each takes into account the targets that the earlier ones added.
  const alsoPreferred = preferred.filter((peer) => !chosen.includes(peer) && canHold(standing(peer)))
  const targets = [...chosen, ...alsoPreferred]

  targets.push(...offSiteHoldersToKeep(situation, ableHolders, targets))

  const server = homeServerOf(situation, ableMembers, targets)
  if (server && !targets.includes(server)) targets.push(server)

  targets.push(...standInsForLagging(situation, ableMembers, targets))
  return { target: targets, server }
}

/**
 * True for a sleeper to which no copy is moved, because its zone already has a holder of the same kind (storage machine
 * or not) and it is not preferred. Copies made while it was off then stay where they are.
 */
function isPassedOver(
  { named, preferred = [] }: Situation,
  ableHolders: readonly Candidate[],
  member: Candidate,
): boolean {
  const { peer, zone, sleeps, isStorage } = member
  if (!sleeps || named.includes(peer) || preferred.includes(peer)) return false
  return ableHolders.some((holder) => holder.zone === zone && holder.isStorage === isStorage)
}

/** Members to add while sleeping targets lag, so that new content is not left on a single machine. */
function standInsForLagging(
  situation: Situation,
  ableMembers: readonly Candidate[],
  targets: readonly PeerId[],
): PeerId[] {
  const { named, copies, standing } = situation
  const upToDate = targets.filter((peer) => !standing(peer).lags)
  const missing = Math.min(upToDateCopiesMin, copies) - upToDate.length
  if (missing <= 0) return []

  const spare = ableMembers.map(({ peer }) => peer).filter((peer) => !targets.includes(peer) && !standing(peer).lags)
  const holders = spare.filter((peer) => named.includes(peer))
  const others = spare.filter((peer) => !named.includes(peer))
  return [...holders, ...others].slice(0, missing)
}

/**
 * Chooses a member that is not off-site and stays on, such as a NAS, to hold a folder that it does not have open.
 * Machines that open the folder never displace this member, even if that exceeds `copies`. Otherwise laptops that are
 * never awake together could exchange changes only through an off-site machine.
 */
function homeServerOf(
  situation: Situation,
  ableMembers: readonly Candidate[],
  targets: readonly PeerId[],
): PeerId | undefined {
  const { named, copies, walk, preferred = [], staysOn } = situation
  if (!staysOn || copies < 2) return undefined

  const isOffSite = offSiteTest(situation)
  const awakeOnSite = ableMembers.filter((member) => !member.sleeps && !isOffSite(member)).map(({ peer }) => peer)

  // A server normally needs the presence `always`. If only sleepers have the folder open, any non-sleeper will do.
  const preferredMembers = walk.filter(({ peer }) => preferred.includes(peer))
  const isOpenOnlyOnSleepers = preferred.length > 0 && preferredMembers.every(({ sleeps }) => sleeps)
  const notPreferred = awakeOnSite.filter((peer) => !preferred.includes(peer))
  const servers = isOpenOnlyOnSleepers ? notPreferred : notPreferred.filter((peer) => staysOn(peer))

  const holderOrFirst = (peers: readonly PeerId[]) => peers.find((peer) => named.includes(peer)) ?? peers[0]

  const serversAmongTargets = servers.filter((peer) => targets.includes(peer))
  if (serversAmongTargets.length > 0) return holderOrFirst(serversAmongTargets)

  // No target can be the server. Add one if several machines have the folder open, or no on-site target stays awake.
  const isOpenOnSeveral = preferred.length > 1
  const hasAwakeTarget = awakeOnSite.some((peer) => targets.includes(peer))
  const needsServer = isOpenOnSeveral || !hasAwakeTarget
  return needsServer ? holderOrFirst(servers) : undefined
}

/**
 * Returns a predicate for off-site members: storage machines and, if there are `preferred` members, the members outside
 * their zones.
 */
function offSiteTest({ walk, preferred = [] }: Situation): (member: Candidate) => boolean {
  const homeZones = new Set(walk.filter(({ peer }) => preferred.includes(peer)).map(({ zone }) => zone))
  return ({ zone, isStorage }) => isStorage || (homeZones.size > 0 && !homeZones.has(zone))
}

/**
 * Off-site holders that keep their copies although they were not chosen, so that the number of off-site copies does not
 * fall. For example, with 3 copies of which 2 are off-site, a new on-site member displaces neither of those two. At
 * most `copies` - 1 off-site copies are protected in this way, or one if `copies` is 1.
 */
function offSiteHoldersToKeep(
  situation: Situation,
  ableHolders: readonly Candidate[],
  targets: readonly PeerId[],
): PeerId[] {
  const { walk, copies } = situation
  const isOffSite = offSiteTest(situation)
  const offSiteHolders = ableHolders.filter(isOffSite).map(({ peer }) => peer)
  const offSiteTargets = walk.filter((member) => isOffSite(member) && targets.includes(member.peer))

  const offSiteCopiesMax = Math.max(1, copies - 1)
  const wantedCount = Math.min(offSiteHolders.length, offSiteCopiesMax)
  const missingCount = Math.max(0, wantedCount - offSiteTargets.length)
  return offSiteHolders.filter((peer) => !targets.includes(peer)).slice(0, missingCount)
}

export interface OnRing extends Omit<Situation, 'walk'> {
  /** The first `most` members in the placement order. */
  candidates: (most: number) => readonly Candidate[]
  /** Members that should not hold the pin, for example because they added it with `--offload`. */
  offloaders: ReadonlySet<PeerId>
}

/** Plans with the first few candidates of the ring, and with all of them only if those are not enough. */
export function planOnRing({ candidates, offloaders, ...situation }: OnRing): Plan {
  const { copies, named, standing } = situation
  const mayHold = ({ peer }: Candidate) => !offloaders.has(peer)
  const planWith = (walk: readonly Candidate[]): Plan => planPin({ ...situation, walk: walk.filter(mayHold) })

  // The first candidates cover all zones, and are nearly always enough.
  const first = candidates(pinLimits.candidatesFirst)
  let plan = planWith(first)
  const isWholeRing = first.length < pinLimits.candidatesFirst
  if (!isWholeRing && !isWellPlaced(plan, first, copies)) plan = planWith(candidates(Number.POSITIVE_INFINITY))
  if (plan.target.length > 0) return plan

  // A plan without targets is acceptable while no holder has a copy: the machine that pinned the content still has it.
  if (!named.some((peer) => standing(peer).holds)) return plan

  // Fall back on a member that offloaded the pin, preferably one with a copy, or the last holder could never leave.
  const offloading = candidates(Number.POSITIVE_INFINITY).filter((member) => !mayHold(member))
  const ableMembers = offloading.filter(({ peer }) => canHold(standing(peer)))
  const taker = ableMembers.find(({ peer }) => standing(peer).holds) ?? ableMembers[0]
  return taker ? planPin({ ...situation, copies: 1, walk: [taker] }) : plan
}

/** True if enough of the candidates are targets, and they are spread evenly over the candidates' zones. */
function isWellPlaced({ target }: Plan, candidates: readonly Candidate[], copies: number): boolean {
  const zonesOf = (members: readonly Candidate[]) => members.map(({ zone }) => zone)
  const chosen = candidates.filter(({ peer }) => target.includes(peer))
  return chosen.length >= copies && isEven(zonesOf(chosen), zonesOf(candidates))
}

function canHold({ holds, gone, unfit }: Standing): boolean {
  return !gone && (holds || !unfit)
}
