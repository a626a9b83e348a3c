// Decides the next step for one pin or group: which members should store a copy, which may release theirs, and what to
// write into the pin's record. This file has no side effects; coordinator.ts executes the decision. plan.ts chooses the
// holders. Members that should hold the pin are its *targets*. A pin is *settled* when nothing is left to do for it.
// *Small* pins (small-pins.ts) are fetched in batches: a member queues them, and reports when it has the copies.
//
// A *refresh* repeats the request to the holders of a pin that has its copies, so that they know that the copies are
// still needed. `isSplit` means that the record has concurrent values, which the next write merges into one.

import type { CopyEvent } from '../../../core/copy-log.ts'
import type { PeerId } from '../../../core/peer.ts'
import { times } from '../../../core/times.ts'
import { hasExpiredRequest, mayBeRemoved } from '../expiry.ts'
import { pinLimits, pinTimes } from '../limits.ts'
import type { HoldRequest } from '../messages.ts'
import { copiesOf, encodePin, isTrash, type Pin } from '../pin.ts'
import { isSmall, smallPins } from '../small-pins.ts'
import { afterExpiry, type Deadline } from '../trash.ts'
import { holderChanges, removalOfAll } from './holder-changes.ts'
import type { Plan, Standing } from './plan.ts'
import { type ClusterState, planFor, possibleHolders, provenHolders, standingOf } from './situation.ts'
import { isConfirmed, isWorthAsking, type Timers, type TrackedPin } from './tracked-pin.ts'

export interface DecisionInput extends ClusterState {
  /** Monotonic time. */
  nowMs: number
  /** Cluster time and proven time, by which pin requests expire. */
  deadline: Deadline
  trashMs: number
  /**
   * Whether expired requests may be ended. False while this machine may be cut off: its record may be outdated, and
   * rewriting it would bring back former holders.
   */
  mayExpire: boolean
  queues?: ReadonlyMap<PeerId, QueuePosition>
}

/**
 * How far a member has worked through its queue of small pins. `reportedAtMs` is the time of its latest report on them.
 * `acceptedAtMs` is when it accepted the oldest of the queued pins in that report.
 */
export interface QueuePosition {
  reportedAtMs: number
  acceptedAtMs: number
}

export interface Decision {
  /** False if the pin is to be decided on again soon. */
  isSettled?: boolean
  ask?: ReadonlyMap<PeerId, HoldRequest>
  /** Members that are told to compare their copy with the record. That alone deletes nothing. */
  release?: readonly PeerId[]
  /** The next value of the record, or its removal. */
  write?: Pin | 'remove' | undefined
  /** The holders that the write adds or removes, and why. */
  changes?: readonly CopyEvent[] | undefined
  /** A holder waits for its first audit of this revision. */
  needsAudit?: boolean
  forgetsAnswers?: boolean
  timers?: Timers
}

/** A member may stay silent this much longer for each millisecond that a small pin is known to have been queued. */
const silencePerQueuedMs = 10

export function decide(tracked: TrackedPin, input: DecisionInput): Decision {
  const { pin, answers, released } = tracked
  const { deadline, presence } = input

  if (hasExpiredRequest(input, pin, deadline)) {
    if (!input.mayExpire) return { isSettled: false }
    return { write: afterExpiry(pin, deadline.nowMs, input.trashMs, deadline.provenMs) }
  }

  if (pin.pinRequests.length === 0) return decideEnded(tracked, input)
  if (isTrash(pin)) {
    // Members with a complete copy keep it, and the others stop fetching.
    const involved = [...new Set([...pin.holders, ...answers.keys()])]
    return { isSettled: true, release: involved.filter((peer) => !released.has(peer) && presence.seesPeer(peer)) }
  }

  // The groups of a large pin have records of their own.
  return pin.set ? { isSettled: true } : decideRequested(tracked, input)
}

/**
 * Chooses the next cleanup step for a pin that nobody requests any more. First, every member that may have a copy is
 * told to release it. Then the record's list of holders is cleared. Much later, the record is deleted.
 */
function decideEnded({ key, pin, answers, released, isSplit }: TrackedPin, input: DecisionInput): Decision {
  const { presence, deadline } = input

  const involved = new Set([...pin.holders, ...pin.ended.map(({ by }) => by), ...answers.keys()])
  const unreleased = [...involved].filter((peer) => !released.has(peer) && !presence.isGone(peer))
  if (unreleased.length > 0) return { isSettled: false, release: unreleased.filter((peer) => presence.seesPeer(peer)) }

  const done = { isSettled: true, forgetsAnswers: true }
  if (pin.holders.length > 0 || isSplit)
    return { ...done, write: { ...pin, holders: [] }, changes: removalOfAll({ key, pin }, 'ended') }

  return mayBeRemoved(input, pin, deadline.nowMs) ? { ...done, write: 'remove' } : done
}

function decideRequested(tracked: TrackedPin, input: DecisionInput): Decision {
  const { pin } = tracked
  const { presence, nowMs } = input
  const plan = planFor(input, tracked, { nowMs })
  const toAdd = [...plan.toAdd, ...toRetry(tracked, input)]

  const hasCopies = hasAllPossibleCopies(pin, plan, input)
  const lastRefreshMs = tracked.settledAtMs ?? Number.NEGATIVE_INFINITY
  const isRefreshDue = hasCopies && nowMs - lastRefreshMs > times.pinsConfirmedMs

  const { write, unrecordedAtMs } = nextRecord(tracked, plan, input)
  const standing = (peer: PeerId): Standing => standingOf(input, tracked, peer, { nowMs })

  const onlinePeers = [...new Set([...toAdd, ...pin.holders])].filter((peer) => presence.seesPeer(peer))
  const toAsk = onlinePeers.filter((peer) => needsRequest(tracked, peer, input, { isRefreshDue }))
  const ask = requestsTo(toAsk, tracked, nowMs)
  // Asking all members about a small pin counts as a refresh too.
  const isRefreshed = isRefreshDue || (isSmall(pin) && ask.size === onlinePeers.length)

  return {
    isSettled: hasCopies && toAdd.length === 0 && plan.toRemove.length === 0,
    ask,
    release: plan.isHeld ? surplusOf(tracked, [...plan.target, ...toAdd], input) : [],
    write,
    changes: write && holderChanges(tracked, write, { plan, standing }),
    needsAudit: onlinePeers.some((peer) => awaitsAudit(tracked, peer)),
    timers: { unrecordedAtMs, settledAtMs: isRefreshed ? nowMs : tracked.settledAtMs },
  }
}

/** True if the targets hold the pin, and there are as many as it asks for, or as the cluster can provide. */
function hasAllPossibleCopies(pin: Pin, plan: Plan, input: DecisionInput): boolean {
  const targetCount = plan.target.length
  return plan.isHeld && (targetCount >= copiesOf(pin) || targetCount >= possibleHolders(input, pin))
}

/**
 * When it is time to retry a member that had no space, a second, optimistic plan decides whether to ask it. The main
 * plan leaves that member out, because otherwise each retry would show a missing copy.
 */
function toRetry(tracked: TrackedPin, input: DecisionInput): readonly PeerId[] {
  const { nowMs } = input
  if (!tracked.answers.values().some((answer) => isWorthAsking(answer, nowMs))) return []

  return planFor(input, tracked, { nowMs, isOptimistic: true }).toAdd
}

/** The online members that have accepted the pin, are neither holders nor `needed`, and have not been released. */
function surplusOf(
  { pin, answers, released }: TrackedPin,
  needed: readonly PeerId[],
  { presence }: DecisionInput,
): PeerId[] {
  return [...answers.keys()].filter((peer) => {
    if (pin.holders.includes(peer) || needed.includes(peer)) return false
    return answers.get(peer)!.state !== 'full' && !released.has(peer) && presence.seesPeer(peer)
  })
}

/** True if a holder or target should be sent a request to hold the pin now. */
function needsRequest(
  tracked: TrackedPin,
  peer: PeerId,
  input: DecisionInput,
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
function isReportExpected({ answers }: TrackedPin, peer: PeerId, { nowMs, queues }: DecisionInput): boolean {
  const answer = answers.get(peer)
  const queue = queues?.get(peer)
  if (!answer?.isQueued) return false
  const { atMs: answeredAtMs, advancedAtMs: queuedAtMs } = answer
  const sinceAnswerMs = nowMs - answeredAtMs

  // If the member has reported on pins that it accepted later, the report on this pin may have been lost.
  const isOvertaken = queue !== undefined && queue.acceptedAtMs > answeredAtMs
  if (isOvertaken) return sinceAnswerMs < smallPins.silenceMs

  // Wait longer for a member that has confirmed that the pin is still queued: it is slow, and no report was lost.
  const queuedForMs = Math.max(0, answeredAtMs - queuedAtMs)
  const allowedSilenceMs = smallPins.silenceMs + silencePerQueuedMs * queuedForMs
  const lastHeardAtMs = Math.max(answeredAtMs, queue?.reportedAtMs ?? answeredAtMs)
  return nowMs - lastHeardAtMs < allowedSilenceMs && sinceAnswerMs < smallPins.answerCountsMs
}

/** True if the member reports a copy that has not had its first audit yet. */
function awaitsAudit({ answers }: TrackedPin, peer: PeerId): boolean {
  const answer = answers.get(peer)
  return answer?.awaitsProof === true && answer.failedAudits === 0
}

function requestsTo(peers: readonly PeerId[], tracked: TrackedPin, nowMs: number): Map<PeerId, HoldRequest> {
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
    requests.set(peer, { key, pin: encoded, others: otherCopies, from: sources, again: hasFailedAudit })
  }

  return requests
}

/**
 * Builds the record with the current holders and proofs. `write` is undefined if nothing has changed or the change can
 * wait. `unrecordedAtMs` is the time since which the recorded proofs have been out of date.
 */
function nextRecord(
  tracked: TrackedPin,
  plan: Plan,
  input: DecisionInput,
): { write: Pin | undefined; unrecordedAtMs: number | undefined } {
  const { pin, answers, released, isSplit } = tracked
  const { nowMs } = input

  // A target becomes a holder once it has accepted. An answer from before its release does not count.
  const accepted = plan.toAdd.filter((peer) => {
    const state = answers.get(peer)?.state
    return !released.has(peer) && (state === 'held' || state === 'fetching')
  })
  const staying = pin.holders.filter((peer) => !plan.toRemove.includes(peer))
  const holders = [...new Set([...staying, ...accepted])].sort()

  const proven = provenHolders(input, tracked, holders, nowMs)
  const isRecorded = proven.join() === (pin.proven ?? []).join()
  const unrecordedAtMs = isRecorded ? undefined : (tracked.unrecordedAtMs ?? nowMs)

  // New proofs are batched: they wait until all targets hold the pin, or for `unsettledMs`. A proof that has become
  // invalid is removed at once.
  const hasInvalidProof = pin.proven?.some((peer) => !proven.includes(peer))
  const mustWriteProofs =
    unrecordedAtMs !== undefined && (plan.isHeld || hasInvalidProof || nowMs - unrecordedAtMs >= pinTimes.unsettledMs)

  const hasNewHolders = accepted.length > 0 && !mayDelayHolders(tracked, plan, accepted)
  const mustWriteHolders = hasNewHolders || plan.toRemove.length > 0 || isSplit

  const write = mustWriteHolders || mustWriteProofs ? { ...pin, holders, proven } : undefined
  return { write, unrecordedAtMs }
}

/** While a target has a new small pin queued, the holders are recorded later, in one write with their proofs. */
function mayDelayHolders({ pin, answers }: TrackedPin, plan: Plan, accepted: readonly PeerId[]): boolean {
  if (pin.holders.length > 0) return false

  // A member that reports a part of so small a pin is stuck, and the proofs may never come.
  const isStuck = (peer: PeerId): boolean => {
    const { state, doneBytes } = answers.get(peer)!
    return state === 'fetching' && doneBytes > 0
  }
  if (accepted.some(isStuck)) return false

  return plan.target.some((peer) => answers.get(peer)?.isQueued)
}
