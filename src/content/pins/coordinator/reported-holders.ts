// Describes the holders of a pin for its coordinator's report (reports.ts), and counts their copies. A *target* is a
// member that should hold a copy. It is *recorded* once the pin's record lists it as a holder.
import type { PeerId } from '../../../core/peer.ts'
import { times } from '../../../core/times.ts'
import { formatTime } from '../../../core/units.ts'
import type { ReportedHolder } from '../messages.ts'
import type { Presence } from '../presence.ts'
import type { Coordinator } from './coordinator.ts'
import type { Plan } from './plan.ts'
import type { TrackedPin } from './tracked-pin.ts'

/** How a member appears in a report. Undefined if it is left out. */
export function holderOf(
  tracked: TrackedPin,
  peer: PeerId,
  plan: Plan,
  { coordinator, presence }: { coordinator: Coordinator; presence: Presence },
): ReportedHolder | undefined {
  const answer = tracked.answers.get(peer)
  const isRecorded = tracked.pin.holders.includes(peer)

  if (!presence.seesPeer(peer)) {
    if (!isRecorded) return undefined
    return { peer, state: 'away', doneBytes: answer?.doneBytes ?? 0, why: awayText(peer, presence) }
  }

  if (!answer && presence.isUnresponsive(peer, { hasCopy: false }))
    return failing(peer, 'the machine is online, but does not answer requests about pins', 0)
  if (!answer) return { peer, state: 'asked', doneBytes: 0, why: undefined }

  return answeringHolderOf(tracked, peer, plan, coordinator)
}

/** Like `holderOf`, for an online member that has reported its progress. */
function answeringHolderOf(
  tracked: TrackedPin,
  peer: PeerId,
  { target }: Plan,
  coordinator: Coordinator,
): ReportedHolder | undefined {
  const answer = tracked.answers.get(peer)!
  const isRecorded = tracked.pin.holders.includes(peer)

  // Omit a member whose progress report arrived after it was released. It will not be asked or audited soon, so it
  // would be shown as fetching indefinitely.
  const isPending = answer.state === 'fetching' || (answer.awaitsProof && answer.failedAudits === 0)
  const wasReleased = tracked.released.has(peer) && !isRecorded && !target.includes(peer)
  if (isPending && wasReleased) return undefined

  const { doneBytes, why } = answer
  if (answer.failedAudits > 0)
    return failing(peer, 'the machine reports a complete copy, but the copy failed verification', doneBytes)
  if (answer.awaitsProof) return { peer, state: 'fetching', doneBytes, why }

  // This member has a copy but is not in the record. A target is shown as fetching until it is recorded. Any other
  // member is about to be released, and is omitted.
  if (answer.state === 'held' && !isRecorded)
    return target.includes(peer) ? { peer, state: 'fetching', doneBytes, why } : undefined
  if (answer.state === 'held' && !coordinator.confirms(tracked, peer))
    return failing(peer, 'the machine reports a complete copy, but the copy has not been proven recently', doneBytes)

  return { peer, state: answer.state, doneBytes, why }
}

function failing(peer: PeerId, why: string, doneBytes: number): ReportedHolder {
  return { peer, state: 'failing', doneBytes, why }
}

function awayText(peer: PeerId, presence: Presence): string {
  const leftMs = presence.goneInMs(peer)
  if (leftMs === undefined) return 'it does not answer'
  if (leftMs === 0) return 'the machine has been offline for too long, so its copy is being replaced'

  const wholeMinutesMs = Math.ceil(leftMs / 60_000) * 60_000
  return `it does not answer; its copy will be replaced if it stays offline for ${formatTime(wholeMinutesMs)} more`
}

/**
 * Counts copies, including offline ones. `absent` lists the offline holders that have proven their copies and are
 * expected back. `copiesWithAway` is their number plus the online copies, or 0 if no copy is online.
 */
export function countCopies(
  tracked: TrackedPin,
  holders: ReportedHolder[],
  { coordinator, presence }: { coordinator: Coordinator; presence: Presence },
): { copiesWithAway: number; absent: PeerId[] } {
  const heldCount = holders.filter(({ state }) => state === 'held').length
  const withFolderOpen = tracked.pin.series?.others.filter((peer) => presence.seesPeer(peer)) ?? []

  // A machine that has the folder open counts beyond its grace period, as a laptop should after a long weekend,
  // although its copy may have been replaced by then.
  const isExpected = (peer: PeerId) =>
    !presence.isGone(peer) ||
    (tracked.pin.group?.placement.preferred.includes(peer) && presence.awayMs(peer) < times.folderAwayMs)
  const expectedBack = holders.filter(({ peer, state }) => state === 'away' && isExpected(peer))
  const absentWithCopy = expectedBack.filter(
    ({ peer }) => tracked.pin.proven?.includes(peer) || coordinator.confirms(tracked, peer),
  )

  const onlineCount = heldCount + withFolderOpen.length
  return {
    copiesWithAway: onlineCount === 0 ? 0 : onlineCount + absentWithCopy.length,
    absent: absentWithCopy.map(({ peer }) => peer),
  }
}
