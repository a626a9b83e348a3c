// Decides from the answers so far whether a call has its quorum and which members to ask next. Pure. During a hand-off
// the owners under each ring form a separate *group*, and each group must give enough answers.
import type { Liveness } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Level } from './types.ts'

export interface Group {
  readonly owners: readonly PeerId[]
  /** Answers that this group must give. */
  readonly need: number
}

export interface Plan {
  /** Owners by the present ring first, then those of rings whose hand-off has not ended. */
  readonly groups: readonly Group[]
  /** Members that may answer in place of unreachable owners, in ring order. Empty in a strict call. */
  readonly standIns: readonly PeerId[]
  /** True for a write, which goes to all owners that are not dead. A read asks only as many as it needs. */
  readonly asksAll: boolean
  /**
   * If true, owners that seem dead are asked as a last resort: the caller prefers waiting to getting too few answers.
   */
  readonly isPatient: boolean
  readonly livenessOf: (peer: PeerId) => Liveness
}

/** A set of peers, or a map by peer. */
type Peers = Pick<ReadonlySet<PeerId>, 'has'>

export interface Tally {
  readonly asked: ReadonlySet<PeerId>
  readonly answered: Peers
  readonly failed: Peers
  /** True once the call has taken so long that outstanding answers are no longer expected. */
  readonly isLate: boolean
}

export interface Decision {
  /** `exhausted`: too few answers, and no member is left to ask or wait for. */
  readonly state: 'done' | 'waiting' | 'exhausted'
  readonly ask: readonly PeerId[]
}

/** The number of answers that a level requires; undefined if there are too few owners. */
export function needOf(level: Level, owners: number): number | undefined {
  if (level === 'quorum') return majorityOf(owners)

  const need = answersAskedFor(level, owners)
  return need > 0 && need <= owners ? need : undefined
}

function answersAskedFor(level: Exclude<Level, 'quorum'>, owners: number): number {
  if (level === 'one') return 1
  return level === 'all' ? owners : level
}

export function majorityOf(owners: number): number {
  return Math.floor(owners / 2) + 1
}

/** Counts the answers for a group. A stand-in's answer counts only in place of an owner that has not answered. */
export function countOf(group: Group, plan: Plan, answered: Peers): number {
  const byOwners = countIn(group.owners, answered)
  const byStandIns = countIn(plan.standIns, answered)
  return byOwners + Math.min(byStandIns, group.owners.length - byOwners)
}

// A plain loop for speed: this runs for every answer of every call.
function countIn(peers: readonly PeerId[], answered: Peers): number {
  let count = 0
  for (const peer of peers) if (answered.has(peer)) count++
  return count
}

/** True if every group has given enough answers. */
export function isEnough(plan: Plan, answered: Peers): boolean {
  return plan.groups.every((group) => countOf(group, plan, answered) >= group.need)
}

/** How many more owners the neediest group lacks. If a call has its quorum all the same, stand-ins have made it. */
export function ownersLacking(plan: Plan, answered: Peers): number {
  const lacking = plan.groups.map(({ owners, need }) => need - countIn(owners, answered))
  return Math.max(0, ...lacking)
}

export function decide(plan: Plan, tally: Tally): Decision {
  const shortGroups = plan.groups.filter((group) => countOf(group, plan, tally.answered) < group.need)

  const wanted = new Set<PeerId>()
  if (plan.asksAll) {
    for (const group of plan.groups) for (const peer of toWrite(group, plan, tally)) wanted.add(peer)
  }
  for (const group of shortGroups) for (const peer of toReach(group, plan, tally)) wanted.add(peer)
  const ask = [...wanted].filter((peer) => !tally.asked.has(peer))

  if (shortGroups.length === 0) return { state: 'done', ask }

  const isWaiting = [...tally.asked].some((peer) => !tally.answered.has(peer) && !tally.failed.has(peer))
  return { state: isWaiting || ask.length > 0 ? 'waiting' : 'exhausted', ask }
}

/** The owners that a write goes to, and a stand-in for each of them that is known to miss it. */
function toWrite(group: Group, plan: Plan, tally: Tally): PeerId[] {
  const owners = group.owners.filter((owner) => plan.livenessOf(owner) !== 'dead')
  const isPresentRing = group === plan.groups[0]
  if (!isPresentRing) return owners

  const missing = group.owners.filter((owner) => !owners.includes(owner) || tally.failed.has(owner))
  const standIns = plan.standIns.filter((peer) => !tally.failed.has(peer))
  return [...owners, ...standIns.slice(0, missing.length)]
}

/** Picks candidates, best first, until the received and expected answers together meet the group's quorum. */
function toReach(group: Group, plan: Plan, tally: Tally): PeerId[] {
  const chosen: PeerId[] = []
  let expected = countOf(group, plan, tally.answered)

  for (const peer of candidates(group, plan)) {
    if (expected >= group.need) break
    if (tally.answered.has(peer) || tally.failed.has(peer)) continue
    if (tally.asked.has(peer) && tally.isLate) continue

    chosen.push(peer)
    expected++
  }
  return chosen
}

function candidates(group: Group, plan: Plan): PeerId[] {
  const livenesses = group.owners.map(plan.livenessOf)
  const ofLiveness = (liveness: Liveness) => group.owners.filter((_, at) => livenesses[at] === liveness)

  const dead = plan.isPatient ? ofLiveness('dead') : []
  return [...ofLiveness('alive'), ...ofLiveness('suspect'), ...plan.standIns, ...dead]
}
