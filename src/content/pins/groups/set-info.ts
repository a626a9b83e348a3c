// Builds the `PinInfo` of a large pin, which is held as groups of blocks. Pure. The least-replicated group determines
// the number of copies, and each member's entry in `places` is summed over its groups.
import type { PinInfo, Replication } from '../../../api/pins.ts'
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
  const wantedCopies = copiesOf(pin)
  const zoneOf = zonesIn(membership)
  const { tolerates, ...replication } = summarize(states, wantedCopies, zoneOf)
  const places = placesOf(states).map((place) => ({ ...place, zone: zoneOf(place.peerId) }))

  const { why, cause } = reasonOf(replication, states)
  const { held, holders } = copiesOfSet(deps, pin, states, replication.copies)
  const unfinishedState = replication.state === 'copying' ? 'copying' : 'waiting'

  return {
    ...baseInfoOf(deps, pin),
    held,
    ...(held < wantedCopies && replication.uncounted && { uncounted: true }),
    ...(tolerates && { tolerates }),
    holders,
    state: held >= wantedCopies ? 'held' : unfinishedState,
    ...(why !== undefined && { why }),
    ...(cause && { cause }),
    places,
    bytesToGo: states.reduce((sum, state) => sum + bytesToGoOf(state, wantedCopies), 0),
    bytesPerSecond: states.reduce((sum, { report }) => sum + (report?.bytesPerSecond ?? 0), 0),
    groups: states.length,
  }
}

/** Supplies the fields that do not depend on holders, such as the CID. */
function baseInfoOf(deps: SetInfoDeps, pin: Pin): Omit<PinInfo, 'why'> {
  // Without a coordinator's report, `why` would say that no coordinator has answered.
  const noReport = undefined
  const { why: _, ...info } = infoOf(deps, { ...pin, holders: [] }, noReport)
  return info
}

/** Why copies are missing, as a sentence (`why`) and as a code (`cause`). */
interface Reason {
  why?: PinInfo['why'] | undefined
  cause?: PinInfo['cause'] | undefined
}

function reasonOf(replication: Reason & Pick<Replication, 'state'>, states: readonly GroupState[]): Reason {
  if (replication.state !== 'safe') return { why: replication.why, cause: replication.cause }

  // A safe pin can still have fewer copies than wanted, for lack of members. All groups then give the same reason.
  const report = states.find((state) => state.report?.why)?.report
  return { why: report?.why, cause: report?.cause }
}

/**
 * The number of complete copies (`held`), and the members that hold any part. `reportedCopies` is the number of copies
 * according to the groups' coordinators. Two kinds of copies that they do not report can raise it.
 */
function copiesOfSet(
  { membership, presence, holdings }: SetInfoDeps,
  pin: Pin,
  states: readonly GroupState[],
  reportedCopies: number,
): Pick<PinInfo, 'held' | 'holders'> {
  // While an ungrouped pin is being converted to groups, its proven copies still count if their holders are online.
  const provenHolders = pin.proven ?? []
  const ungroupedHolders = provenHolders.filter((peer) => pin.holders.includes(peer) && presence.seesPeer(peer))

  // A group has no report if all owners of its record are offline. A local copy of it still counts.
  const isUnreportedLocalCopy = ({ key, report }: GroupState): boolean => !report && holdings.get(key)?.isHeld === true
  const isComplete =
    states.length > 0 && states.every((state) => holdersOf(state).length > 0 || isUnreportedLocalCopy(state))
  const held = Math.max(reportedCopies, ungroupedHolders.length, isComplete ? 1 : 0)

  const localHolder = states.some(isUnreportedLocalCopy) ? [membership.self] : []
  const holders = new Set([...ungroupedHolders, ...localHolder, ...states.flatMap(holdersOf)])
  return { held, holders: [...holders].sort() }
}

function bytesToGoOf(state: GroupState, wantedCopies: number): number {
  const lackingCopies = Math.max(0, wantedCopies - holdersOf(state).length)
  const lackingBytes = lackingCopies * (state.pin?.sizeBytes ?? 0)

  const fetching = state.report?.holders.filter((holder) => holder.state === 'fetching') ?? []
  const fetchedBytes = fetching.reduce((sum, { doneBytes }) => sum + doneBytes, 0)

  return Math.max(0, lackingBytes - fetchedBytes)
}
