// Builds the `PinInfo` of a pin that is held as groups. Pure. The least-replicated group determines the number of
// copies, and each member's entry in `places` is summed over its groups.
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
  const sum = (count: (state: GroupState) => number): number => states.reduce((total, state) => total + count(state), 0)
  const fetched = ({ report }: GroupState): number =>
    report?.holders.reduce((total, { state, doneBytes }) => total + (state === 'fetching' ? doneBytes : 0), 0) ?? 0
  const lacking = (state: GroupState): number =>
    Math.max(0, copies - holdersOf(state).length) * (state.pin?.sizeBytes ?? 0)
  const isMoving = replication.state === 'copying'
  // A safe pin can still have fewer copies than wanted, for lack of members. All groups then give the same reason.
  const { why, cause } =
    replication.state === 'safe' ? (states.find(({ report }) => report?.why)?.report ?? {}) : replication
  // While an ungrouped pin is being converted to groups, its ungrouped copies still count.
  const whole = pin.proven?.filter((peer) => pin.holders.includes(peer) && deps.presence.seesPeer(peer)) ?? []
  // A group has no report if all owners of its record are offline. A local copy of it still counts.
  const isHeldHere = ({ key, report }: GroupState): boolean => !report && deps.holdings.get(key)?.isHeld === true
  const isComplete = states.length > 0 && states.every((state) => holdersOf(state).length > 0 || isHeldHere(state))
  const held = Math.max(replication.copies, whole.length, Number(isComplete))
  const here = states.some(isHeldHere) ? [membership.self] : []
  const { why: _, ...info } = infoOf(deps, { ...pin, holders: [] }, undefined)
  return {
    ...info,
    held,
    ...(tolerates && { tolerates }),
    holders: [...new Set([...whole, ...here, ...states.flatMap(holdersOf)])].sort(),
    state: held >= copies ? 'held' : isMoving ? 'copying' : 'waiting',
    ...(why !== undefined && { why }),
    ...(cause && { cause }),
    places,
    bytesToGo: sum((state) => Math.max(0, lacking(state) - fetched(state))),
    bytesPerSecond: sum(({ report }) => report?.bytesPerSecond ?? 0),
    groups: states.length,
  }
}
