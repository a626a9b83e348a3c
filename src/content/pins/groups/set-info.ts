// Builds the `PinInfo` of a large pin, which is held as groups of blocks. Pure. The least-replicated group determines
// the number of copies, and each member's entry in `places` is summed over its groups.
import type { PinInfo } from '../../../api/pins.ts'
import type { Membership } from '../../../core/ports.ts'
import type { Holdings } from '../holder/holdings.ts'
import { copiesOf, type Pin } from '../pin.ts'
import type { Presence } from '../presence.ts'
import { zonesIn } from '../safety/tolerance.ts'
import { infoOf } from '../status.ts'
import { type GroupState, holdersOf, placesOf, summarize } from '../verdict.ts'

export function infoOfSet(
  deps: { membership: Membership; presence: Presence; holdings: Pick<Holdings, 'get'> },
  pin: Pin,
  states: readonly GroupState[],
): PinInfo {
  const { membership } = deps
  const copies = copiesOf(pin)
  const zoneOf = zonesIn(membership)
  const { tolerates, ...replication } = summarize(states, copies, zoneOf)
  const places = placesOf(states).map((place) => ({ ...place, zone: zoneOf(place.peerId) }))

  // A safe pin can still have fewer copies than wanted, for lack of members. All groups then give the same reason.
  const reason = replication.state === 'safe' ? states.find(({ report }) => report?.why)?.report : replication
  const { why, cause } = reason ?? {}

  // While an ungrouped pin is being converted to groups, its ungrouped copies still count.
  const ungroupedHolders =
    pin.proven?.filter((peer) => pin.holders.includes(peer) && deps.presence.seesPeer(peer)) ?? []
  // A group has no report if all owners of its record are offline. A local copy of it still counts.
  const isHeldHere = ({ key, report }: GroupState): boolean => !report && deps.holdings.get(key)?.isHeld === true
  const isComplete = states.length > 0 && states.every((state) => holdersOf(state).length > 0 || isHeldHere(state))
  const held = Math.max(replication.copies, ungroupedHolders.length, isComplete ? 1 : 0)

  const localHolder = states.some(isHeldHere) ? [membership.self] : []
  const holders = new Set([...ungroupedHolders, ...localHolder, ...states.flatMap(holdersOf)])
  const unfinishedState = replication.state === 'copying' ? 'copying' : 'waiting'

  // Start from the plain pin's information, without its reason, which the groups' reason replaces.
  const { why: _, ...info } = infoOf(deps, { ...pin, holders: [] }, undefined)
  return {
    ...info,
    held,
    ...(tolerates && { tolerates }),
    holders: [...holders].sort(),
    state: held >= copies ? 'held' : unfinishedState,
    ...(why !== undefined && { why }),
    ...(cause && { cause }),
    places,
    bytesToGo: states.reduce((sum, state) => sum + bytesToGoOf(state, copies), 0),
    bytesPerSecond: states.reduce((sum, { report }) => sum + (report?.bytesPerSecond ?? 0), 0),
    groups: states.length,
  }
}

function bytesToGoOf(state: GroupState, copies: number): number {
  const lackingCopies = Math.max(0, copies - holdersOf(state).length)
  const lackingBytes = lackingCopies * (state.pin?.sizeBytes ?? 0)

  const fetching = state.report?.holders.filter((holder) => holder.state === 'fetching') ?? []
  const fetchedBytes = fetching.reduce((sum, { doneBytes }) => sum + doneBytes, 0)

  return Math.max(0, lackingBytes - fetchedBytes)
}
