// Decides whether a member should be asked to hold a pin now, and builds those requests. Pure. Members fetch small pins
// in batches (small-pins.ts): they queue them and report later, and are not asked again while a report is expected.
import type { PeerId } from '../../../core/peer.ts'
import { pinLimits, pinTimes } from '../limits.ts'
import type { HoldRequest } from '../messages.ts'
import { encodePin } from '../pin.ts'
import { isSmall, smallPins } from '../small-pins.ts'
import { type HolderAnswer, isConfirmed, type TrackedPin } from './tracked-pin.ts'

/**
 * How far a member has worked through its queue of small pins. `reportedAtMs` is the time of its latest report on them.
 * `acceptedAtMs` is when it accepted the oldest of the queued pins in that report.
 */
export interface QueuePosition {
  reportedAtMs: number
  acceptedAtMs: number
}

interface RequestInput {
  /** Monotonic time. */
  nowMs: number
  queues?: ReadonlyMap<PeerId, QueuePosition>
}

/** A member may stay silent this much longer for each millisecond that a small pin is known to have been queued. */
const silencePerQueuedMs = 10

/** True if a holder or target should be sent a request to hold the pin now. */
export function needsRequest(
  tracked: TrackedPin,
  peer: PeerId,
  input: RequestInput,
  { isRefreshDue }: { isRefreshDue: boolean },
): boolean {
  const { nowMs } = input
  if (isReportExpected(tracked, peer, input) || awaitsAudit(tracked, peer)) return false

  const answer = tracked.answers.get(peer)
  const hasJustAnswered = answer !== undefined && nowMs - answer.atMs < pinTimes.unsettledMs / 2
  if (hasJustAnswered) return false
  if (isRefreshDue) return true

  const isConfirmedHolder = tracked.pin.holders.includes(peer) && isConfirmed(tracked, peer, nowMs)
  return !isConfirmedHolder && !awaitsRecord(tracked, peer, nowMs)
}

/** True for a member that has confirmed its copy of a small pin whose record lists no holders yet. */
function awaitsRecord(tracked: TrackedPin, peer: PeerId, nowMs: number): boolean {
  const { pin, released } = tracked
  if (!isSmall(pin) || pin.holders.length > 0) return false

  return !released.has(peer) && isConfirmed(tracked, peer, nowMs)
}

/** True if a member has queued this small pin and should soon report on it, so that asking again is unnecessary. */
function isReportExpected({ answers }: TrackedPin, peer: PeerId, { nowMs, queues }: RequestInput): boolean {
  const answer = answers.get(peer)
  const queue = queues?.get(peer)
  if (!answer?.isQueued) return false

  const sinceAnswerMs = nowMs - answer.atMs

  // If the member has reported on pins that it accepted later, the report on this pin may have been lost.
  const isOvertaken = queue !== undefined && queue.acceptedAtMs > answer.atMs
  if (isOvertaken) return sinceAnswerMs < smallPins.silenceMs

  const lastHeardAtMs = Math.max(answer.atMs, queue?.reportedAtMs ?? answer.atMs)
  const silenceMs = nowMs - lastHeardAtMs
  return silenceMs < allowedSilenceMs(answer) && sinceAnswerMs < smallPins.answerCountsMs
}

/** Longer for a member that has confirmed that the pin is still queued: it is slow, and no report was lost. */
function allowedSilenceMs({ atMs, advancedAtMs }: HolderAnswer): number {
  // A queued pin makes no progress, so `advancedAtMs` is still the time at which it was accepted.
  const queuedForMs = Math.max(0, atMs - advancedAtMs)
  return smallPins.silenceMs + silencePerQueuedMs * queuedForMs
}

/** True if the member reports a copy that has not had its first audit yet. */
export function awaitsAudit({ answers }: TrackedPin, peer: PeerId): boolean {
  const answer = answers.get(peer)
  return answer?.awaitsProof === true && answer.failedAudits === 0
}

export function requestsTo(peers: readonly PeerId[], tracked: TrackedPin, nowMs: number): Map<PeerId, HoldRequest> {
  const { key, pin, answers } = tracked
  const confirmed = pin.holders.filter((peer) => isConfirmed(tracked, peer, nowMs))
  const requests = new Map<PeerId, HoldRequest>()
  let encoded: Uint8Array | undefined

  for (const peer of peers) {
    const answer = answers.get(peer)
    const sources = [...confirmed, ...pin.pinRequests.map(({ by }) => by)].slice(0, pinLimits.sourcesMax)
    const hasFailedAudit = answer?.state === 'held' && answer.failedAudits > 0
    const otherCopies = confirmed.filter((other) => other !== peer).length

    encoded ??= encodePin(pin)
    // `again` makes the member check its whole copy.
    requests.set(peer, { key, pin: encoded, others: otherCopies, from: sources, again: hasFailedAudit })
  }

  return requests
}
