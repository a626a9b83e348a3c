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

interface SetInfoDeps {
  membership: Membership
  presence: Presence
  holdings: Pick<Holdings, 'get'>
}

export function infoOfSet(deps: SetInfoDeps, pin: Pin, states: readonly GroupState[]): PinInfo {
  const { membership } = deps
  const copies = copiesOf(pin)
  const zoneOf = zonesIn(membership)
  const { tolerates, ...replication } = summarize(states, copies, zoneOf)
  const places = placesOf(states).map((place) => ({ ...place, zone: zoneOf(place.peerId) }))

  const { why, cause } = reasonOf(replication, states) ?? {}
  const { held, holders } = copiesOfSet(deps, pin, states, replication.copies)
  const unfinishedState = replication.state === 'copying' ? 'copying' : 'waiting'

  // Start from the plain pin's information, without its reason, which the groups' reason replaces.
  const { why: _, ...info } = infoOf(deps, { ...pin, holders: [] }, undefined)
  return {
    ...info,
    held,
    ...(tolerates && { tolerates }),
    holders,
    state: held >= copies ? 'held' : unfinishedState,
    ...(why !== undefined && { why }),
    ...(cause && { cause }),
    places,
    bytesToGo: states.reduce((sum, state) => sum + bytesToGoOf(state, copies), 0),
    bytesPerSecond: states.reduce((sum, { report }) => sum + (report?.bytesPerSecond ?? 0), 0),
    groups: states.length,
  }
}

function reasonOf(
  replication: Omit<ReturnType<typeof summarize>, 'tolerates'>,
  states: readonly GroupState[],
): { why?: PinInfo['why'] | undefined; cause?: PinInfo['cause'] | undefined } | undefined {
  if (replication.state !== 'safe') return replication

  // A safe pin can still have fewer copies than wanted, for lack of members. All groups then give the same reason.
  return states.find(({ report }) => report?.why)?.report
}

/** The number of complete copies, and the members that hold any part. `groupCopies`: what the reports alone show. */
function copiesOfSet(
  { membership, presence, holdings }: SetInfoDeps,
  pin: Pin,
  states: readonly GroupState[],
  groupCopies: number,
): Pick<PinInfo, 'held' | 'holders'> {
  // While an ungrouped pin is being converted to groups, its ungrouped copies still count.
  const provenHolders = pin.proven ?? []
  const ungroupedHolders = provenHolders.filter((peer) => pin.holders.includes(peer) && presence.seesPeer(peer))

  // A group has no report if all owners of its record are offline. A local copy of it still counts.
  const isHeldHere = ({ key, report }: GroupState): boolean => !report && holdings.get(key)?.isHeld === true
  const isComplete = states.length > 0 && states.every((state) => holdersOf(state).length > 0 || isHeldHere(state))
  const held = Math.max(groupCopies, ungroupedHolders.length, isComplete ? 1 : 0)

  const localHolder = states.some(isHeldHere) ? [membership.self] : []
  const holders = new Set([...ungroupedHolders, ...localHolder, ...states.flatMap(holdersOf)])
  return { held, holders: [...holders].sort() }
}

function bytesToGoOf(state: GroupState, copies: number): number {
  const lackingCopies = Math.max(0, copies - holdersOf(state).length)
  const lackingBytes = lackingCopies * (state.pin?.sizeBytes ?? 0)

  const fetching = state.report?.holders.filter((holder) => holder.state === 'fetching') ?? []
  const fetchedBytes = fetching.reduce((sum, { doneBytes }) => sum + doneBytes, 0)

  return Math.max(0, lackingBytes - fetchedBytes)
}
