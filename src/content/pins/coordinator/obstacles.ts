// Explains why a pin has fewer copies than wanted, for its coordinator's report (reports.ts). A large pin or a folder
// is replicated in parts, and `pin.group` is set for such a part. A *target* is a member that should hold a copy.
import * as contentAdvice from '../../../advice/content.ts'
import type { PeerId } from '../../../core/peer.ts'
import { formatSize } from '../../../core/units.ts'
import type { Cause, ReportedHolder } from '../messages.ts'
import { copiesOf, type Pin } from '../pin.ts'
import type { Presence } from '../presence.ts'
import { keptText } from '../verdict.ts'
import type { Coordinator } from './coordinator.ts'
import type { Plan } from './plan.ts'
import type { TrackedPin } from './tracked-pin.ts'

interface Obstacle {
  cause: Cause
  why: string
}

/**
 * Why there are fewer copies than wanted; undefined when nothing is in the way. The first cause that applies is given:
 * too few members, no majority online, a holder that is away or failing, lack of space, or targets that are offline.
 */
export function whyNot(
  { pin }: TrackedPin,
  plan: Plan,
  { holders, kept }: { holders: ReportedHolder[]; kept: number },
  { coordinator, presence }: { coordinator: Coordinator; presence: Presence },
): Obstacle | undefined {
  const wanted = copiesOf(pin)
  const heldCount = holders.filter(({ state }) => state === 'held').length
  if (heldCount >= wanted) return undefined

  // The number of members that could hold a copy.
  const possible = coordinator.possibleFor(pin)
  const achievable = Math.min(wanted, possible)
  // A preferred member keeps the content anyway, so the content need not fit its capacity.
  const hasPreferredMember = Boolean(pin.group?.placement.preferred.length)
  const isTooLarge = pin.sizeBytes > coordinator.largestRoom && !hasPreferredMember
  const membersShown = pin.group ? Math.max(possible, heldCount) : possible
  const tooFewMembers = tooFewMembersFor(pin, membersShown)

  // Every possible holder has a copy, so the cause is the number of members, even if some are offline.
  const haveAllACopy = heldCount >= possible && holders.length === heldCount
  if (haveAllACopy && !isTooLarge) return tooFewMembers

  // A group's reason omits the number of copies, since other groups may have fewer. `summarize` adds the number.
  const keptNote = pin.group ? '' : keptText(kept)
  const outage = outageAmong(holders, keptNote, presence)
  if (outage) return outage

  // Nothing is in the way if there are enough targets and one is fetching or has been asked to. Otherwise a lack of
  // space is reported, even though full members will be asked again later.
  const isMoving = holders.some(({ state }) => state === 'fetching' || state === 'asked')
  const targetsNeeded = pin.group ? achievable : wanted
  if (plan.target.length >= targetsNeeded && isMoving) return undefined

  const fullCount = holders.filter(({ state }) => state === 'full').length
  if (isTooLarge) return tooLarge(pin, coordinator)
  if (fullCount > 0) return { cause: 'room', why: noRoomText(pin, fullCount) }

  const onlineCount = plan.target.filter((peer) => presence.seesPeer(peer)).length
  if (onlineCount < achievable) return offlineTargets(plan, { wanted, possible, onlineCount }, keptNote, presence)

  return possible < wanted ? tooFewMembers : undefined
}

/** The obstacle if too few targets (the members that should hold a copy) are online. */
function offlineTargets(
  plan: Plan,
  { wanted, possible, onlineCount }: { wanted: number; possible: number; onlineCount: number },
  keptNote: string,
  presence: Presence,
): Obstacle {
  // A target that has only just gone is not yet replaced, although other members may be online.
  const absent = plan.target.find((peer) => !presence.seesPeer(peer))
  if (absent && possible > plan.target.length) return { cause: 'away', why: awaitedText(absent, presence) + keptNote }

  const onlineText = `only ${onlineCount} of the ${possible} machines that can hold a copy ${isOrAre(onlineCount)} online`
  return { cause: 'away', why: `${wantedText(wanted)}, but ${onlineText}${keptNote}` }
}

/** The obstacle if no majority is online, or if a holder is away or failing. `keptNote` ends an `away` reason. */
function outageAmong(holders: ReportedHolder[], keptNote: string, presence: Presence): Obstacle | undefined {
  const mayMakeCopies = presence.seesMajority || presence.mayAdd
  if (!mayMakeCopies) return { cause: 'away', why: noMajorityText(presence) + keptNote }

  for (const { peer, state, why } of holders) {
    if (state === 'failing') return { cause: 'failing', why: `${peer}: ${why}` }

    // A holder that is gone is being replaced, so it is not waited for.
    if (state === 'away' && !presence.isGone(peer))
      return { cause: 'away', why: awaitedText(peer, presence) + keptNote }
  }
  return undefined
}

const isOrAre = (count: number): string => (count === 1 ? 'is' : 'are')

function noMajorityText(presence: Presence): string {
  const { joined: voterCount, seen } = presence.votes
  const memberCount = presence.counted.joined
  const onlySomeMembersVote = voterCount < memberCount
  if (onlySomeMembersVote) return 'copying is on hold, because too few of the always-on machines are online'

  return `only ${seen} of ${voterCount} machines ${isOrAre(seen)} online, and new copies are made only while more than half are online`
}

function awaitedText(peer: PeerId, presence: Presence): string {
  const state = presence.sleeps(peer) ? 'offline (it is often off)' : 'offline'
  return `${peer} is ${state}; if it stays offline, another machine gets a copy`
}

function noRoomText({ pinRequests }: Pin, fullCount: number): string {
  const subject = fullCount === 1 ? 'member has' : 'members have'
  const isOffloaded = pinRequests.some(({ offload }) => offload)
  const exclusion = isOffloaded ? ', and the machine that offloaded it is excluded from holding a copy' : ''

  return `${fullCount} ${subject} no room for it${exclusion}; ${contentAdvice.findRoomForPin}`
}

function tooLarge({ sizeBytes }: Pin, { largestRoom }: Coordinator): { cause: Cause; why: string } {
  return {
    cause: 'room',
    why: `the content needs ${formatSize(sizeBytes)}, and no member offers more than ${formatSize(largestRoom)}; raise 'capacity' on some machines`,
  }
}

const wantedText = (copies: number) => (copies === 1 ? '1 copy is wanted' : `${copies} copies are wanted`)

function tooFewMembersFor(pin: Pin, possible: number): Obstacle {
  // If the pin belongs to a folder, the machines that have the folder open also have a copy.
  const openCount = pin.series?.others.length ?? 0
  const most = possible + openCount
  const members = most === 1 ? 'member' : 'members'

  const why = `${wantedText(copiesOf(pin) + openCount)}, and ${most} ${members} can hold it; more copies are made when more machines join`
  return { cause: 'members', why }
}
