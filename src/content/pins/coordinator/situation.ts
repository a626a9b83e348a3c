// Turns what a coordinator knows about members and one pin into the input of the pure planner (plan.ts).
// Ungrouped pins get their placement order (*walk*) from `walkOfPin`, and groups from groups/placement.ts.
// *Offloaders* are machines that added the pin and asked to keep no copy.
import type { RingMember, View } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Membership } from '../../../core/ports.ts'
import { ringOf } from '../../placement/ring.ts'
import { spreadOrder, walkOfGroup } from '../groups/placement.ts'
import type { Group } from '../groups/record.ts'
import { copiesOf, isOfPin, offloadersOf, type Pin, placeOf } from '../pin.ts'
import type { Presence } from '../presence.ts'
import type { Upgrades } from '../upgrades.ts'
import { type Plan, planOnRing, planPin, type Situation, type Standing } from './plan.ts'
import { isConfirmed, isUnfit, type TrackedPin } from './tracked-pin.ts'

/** The cluster state that planning reads. Planning never changes it. */
export interface ClusterState {
  membership: Membership
  presence: Presence
  upgrades: Pick<Upgrades, 'isOutdated'>
}

/** `nowMs` is monotonic. With `isOptimistic`, members whose failure is old enough for a retry count as usable. */
type When = { nowMs: number; isOptimistic?: boolean }

const membersOfView = new WeakMap<View, ReadonlyMap<PeerId, RingMember>>()

export function planFor(deps: ClusterState, tracked: TrackedPin, when: When): Plan {
  const { key, pin } = tracked
  const { membership, presence } = deps
  const view = membership.view()
  const offloaders = offloadersOf(pin)

  const standing = (peer: PeerId): Standing => standingOf(deps, tracked, peer, when)
  const { seesMajority: sees, mayAdd } = presence
  const situation = { named: pin.holders, copies: copiesOf(pin), standing, sees, mayAdd }

  if (pin.group) return planForGroup(deps, view, { key, group: pin.group, offloaders }, situation)

  const candidates = (most: number) => walkOfPin(view, key, pin, most)
  return planOnRing({ ...situation, candidates, offloaders })
}

function planForGroup(
  { membership, upgrades }: ClusterState,
  view: View,
  { key, group, offloaders }: { key: string; group: Group; offloaders: ReadonlySet<PeerId> },
  situation: Omit<Situation, 'walk'>,
): Plan {
  const { named, copies, standing } = situation
  const outdated = new Set(view.members.map(({ peer }) => peer).filter((peer) => upgrades.isOutdated(peer)))
  const walkWithout = (except: ReadonlySet<PeerId>) => walkOfGroup(view, { key, group, copies, except })

  // Only a folder's groups get an always-on holder, through which its machines exchange changes.
  const staysOn = isOfPin(key) ? undefined : (peer: PeerId): boolean => membership.member(peer)?.presence === 'always'
  const plan = planPin({ ...situation, staysOn, ...walkWithout(offloaders.union(outdated)) })

  const hasNoTarget = plan.target.length === 0 && named.some((peer) => standing(peer).holds)
  if (!hasNoTarget) return plan

  // Only excluded members are left. One of them takes the group; otherwise the last holder could never leave.
  const { walk } = walkWithout(outdated)
  const holding = walk.filter(({ peer }) => standing(peer).holds)
  return planPin({ ...situation, copies: 1, walk: holding.length > 0 ? holding : walk })
}

/** True if an ungrouped pin would get other holders once all members are online, have room and answer. */
export function isDisplaced({ membership, presence }: ClusterState, { key, pin }: TrackedPin): boolean {
  const standing = (peer: PeerId): Standing => {
    const gone = presence.isGone(peer)
    const unfit = (membership.member(peer)?.capacity ?? 0) < pin.sizeBytes
    return { holds: !gone && pin.holders.includes(peer), gone, left: presence.hasLeft(peer), full: false, unfit }
  }

  const { toAdd, toRemove } = planOnRing({
    named: pin.holders,
    copies: copiesOf(pin),
    standing,
    sees: true,
    candidates: (most) => walkOfPin(membership.view(), key, pin, most),
    offloaders: offloadersOf(pin),
  })
  return toAdd.length + toRemove.length > 0
}

/** The first `most` members in the placement order of an ungrouped pin. */
export function walkOfPin(
  view: View,
  key: string,
  pin: Pick<Pin, 'pinRequests' | 'series' | 'isBalanced'>,
  most: number,
): RingMember[] {
  if (pin.isBalanced) {
    const storing = view.members.filter(({ capacity }) => capacity > 0)
    return spreadOrder(storing, key, copiesOf(pin)).slice(0, most)
  }

  const byPeer = membersOfView.get(view) ?? new Map(view.members.map((member) => [member.peer, member]))
  membersOfView.set(view, byPeer)

  const owners = ringOf(view).owners(placeOf(key, pin), most)
  return owners.map((peer) => byPeer.get(peer)!)
}

/** The number of members that could hold a pin, not counting those in `full`. */
export function possibleHolders(
  { membership, upgrades }: Pick<ClusterState, 'membership' | 'upgrades'>,
  pin: Pin,
  full: ReadonlySet<PeerId> = new Set(),
): number {
  const offloaders = offloadersOf(pin)
  const mayHold = ({ peer, capacity }: RingMember): boolean => {
    if (offloaders.has(peer) || full.has(peer)) return false
    if (pin.group && upgrades.isOutdated(peer)) return false

    return pin.group?.placement.preferred.includes(peer) || (capacity > 0 && capacity >= pin.sizeBytes)
  }

  return membership.view().members.filter(mayHold).length
}

/**
 * The holders whose copy is confirmed now, or is proven according to the record and has not been contradicted since.
 */
export function provenHolders(
  { presence }: ClusterState,
  tracked: TrackedPin,
  holders: readonly PeerId[],
  nowMs: number,
): PeerId[] {
  return holders.filter((peer) => {
    if (presence.hasLeft(peer)) return false
    if (isConfirmed(tracked, peer, nowMs)) return true

    const answer = tracked.answers.get(peer)
    const isUncontradicted =
      !answer || (!presence.seesPeer(peer) && answer.state === 'held' && answer.failedAudits === 0)
    return isUncontradicted && tracked.pin.proven?.includes(peer) === true
  })
}

/** Describes a member as a possible holder of a pin. `Standing` explains each field. */
export function standingOf(
  { presence }: ClusterState,
  tracked: TrackedPin,
  peer: PeerId,
  { nowMs, isOptimistic = false }: When,
): Standing {
  const { holders, group, proven } = tracked.pin
  const answer = tracked.answers.get(peer)
  const isHeldByOther = holders.some((other) => other !== peer && isConfirmed(tracked, other, nowMs))
  const isNamed = holders.includes(peer)

  // For a group, being in the record is not enough, because a holder lacks whatever was appended after it went offline.
  // Its copy must also be proven.
  const mayHaveCopy = isNamed && (!group || proven?.includes(peer) || isConfirmed(tracked, peer, nowMs))
  // If no member has a complete copy of a group, even a full holder may have a needed part, so it is not removed.
  const mayHavePart = group !== undefined && !isHeldByOther && !group.placement.excluded.includes(peer)

  // A member that has long been offline and has no current copy is not chosen, unless it is a sleeper that will catch
  // up. An offline member that may have a copy is waited for.
  const isBehind = !mayHaveCopy && presence.isAwayForLong(peer)
  const isMeantToHold = isNamed || group?.placement.preferred.includes(peer) === true
  const lags = isBehind && presence.sleeps(peer) && isMeantToHold
  const isWrittenOff = isBehind && !lags

  const isUnfitByAnswer = answer !== undefined && isUnfit(answer, nowMs, { isOptimistic, others: isHeldByOther })

  return {
    lags,
    holds: isConfirmed(tracked, peer, nowMs) && presence.seesPeer(peer),
    gone: presence.isGone(peer),
    left: presence.hasLeft(peer),
    full: answer?.state === 'full' && !isOptimistic && !mayHavePart,
    unfit: isUnfitByAnswer || presence.isUnresponsive(peer, { hasCopy: isNamed }) || isWrittenOff,
  }
}
