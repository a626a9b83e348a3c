// Decides the next step for one pin or group: which members should store a copy, which may release theirs, and what to
// write into the pin's record. This file has no side effects; coordinator.ts executes the decision. plan.ts chooses the
// holders. Members that should hold the pin are its *targets*. A pin is *settled* when nothing is left to do for it.
// *Small* pins (small-pins.ts) are fetched in batches: a member queues them, and reports when it has the copies.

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

  // Once the pin has all the copies that it can get, its holders are only asked again from time to time.
  const targetCount = plan.target.length
  const hasCopies = plan.isHeld && (targetCount >= copiesOf(pin) || targetCount >= possibleHolders(input, pin))
  const sinceSettledMs = nowMs - (tracked.settledAtMs ?? Number.NEGATIVE_INFINITY)
  const refreshes = hasCopies && sinceSettledMs > times.pinsConfirmedMs

  const { write, unrecordedAtMs } = nextRecord(tracked, plan, input)
  const standing = (peer: PeerId): Standing => standingOf(input, tracked, peer, { nowMs })

  const onlinePeers = [...new Set([...toAdd, ...pin.holders])].filter((peer) => presence.seesPeer(peer))
  const toAsk = onlinePeers.filter((peer) => !maySkipRequest(tracked, peer, input, { refreshes }))
  const ask = requestsTo(toAsk, tracked, { nowMs, refreshes })
  // Asking all members about a small pin counts as a refresh too.
  const asksAll = isSmall(pin) && ask.size === onlinePeers.length

  return {
    isSettled: hasCopies && toAdd.length === 0 && plan.toRemove.length === 0,
    ask,
    release: plan.isHeld ? surplusOf(tracked, [...plan.target, ...toAdd], input) : [],
    write,
    changes: write && holderChanges(tracked, write, { plan, standing }),
    needsAudit: onlinePeers.some((peer) => awaitsAudit(tracked, peer)),
    timers: { unrecordedAtMs, settledAtMs: refreshes || asksAll ? nowMs : tracked.settledAtMs },
  }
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

function maySkipRequest(
  tracked: TrackedPin,
  peer: PeerId,
  input: DecisionInput,
  { refreshes }: { refreshes: boolean },
): boolean {
  if (awaitsRecord(tracked, peer, input.nowMs) && !refreshes) return true
  return isReportExpected(tracked, peer, input)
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
  const { atMs, advancedAtMs } = answer

  // The member has reported on pins that it accepted later, so the report on this pin may have been lost. Wait for it
  // only until `silenceMs` after the last answer about this pin.
  if (queue && queue.acceptedAtMs > atMs) return nowMs - atMs < smallPins.silenceMs

  // Wait longer for a member that has confirmed that the pin is still queued: it is slow, and no report was lost.
  const queuedMs = Math.max(0, atMs - advancedAtMs)
  const silenceMs = smallPins.silenceMs + 10 * queuedMs
  const heardAtMs = Math.max(atMs, queue?.reportedAtMs ?? atMs)
  return nowMs - heardAtMs < silenceMs && nowMs - atMs < smallPins.answerCountsMs
}

function awaitsAudit({ answers }: TrackedPin, peer: PeerId): boolean {
  const answer = answers.get(peer)
  return answer?.awaitsProof === true && answer.failedAudits === 0
}

/**
 * Builds hold requests for the members that need one. With `refreshes`, confirmed holders get one too, so that they
 * know that their copies are still needed.
 */
function requestsTo(
  peers: readonly PeerId[],
  tracked: TrackedPin,
  { nowMs, refreshes }: { nowMs: number; refreshes: boolean },
): Map<PeerId, HoldRequest> {
  const { key, pin, answers } = tracked
  const confirmed = pin.holders.filter((peer) => isConfirmed(tracked, peer, nowMs))
  const requests = new Map<PeerId, HoldRequest>()
  let encoded: Uint8Array | undefined

  for (const peer of peers) {
    const answer = answers.get(peer)
    const isRecent = answer !== undefined && nowMs - answer.atMs < pinTimes.unsettledMs / 2
    const isDone = confirmed.includes(peer) && !refreshes
    if (isRecent || isDone || awaitsAudit(tracked, peer)) continue

    const from = [...confirmed, ...pin.pinRequests.map(({ by }) => by)].slice(0, pinLimits.sourcesMax)
    const again = answer?.state === 'held' && answer.failedAudits > 0
    const others = confirmed.filter((other) => other !== peer).length
    encoded ??= encodePin(pin)
    requests.set(peer, { key, pin: encoded, others, from, again })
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

  // New proofs are batched into one write. A proof that has become invalid is removed at once.
  const isRefuted = pin.proven?.some((peer) => !proven.includes(peer))
  const isDue =
    unrecordedAtMs !== undefined && (plan.isHeld || isRefuted || nowMs - unrecordedAtMs >= pinTimes.unsettledMs)

  const hasNewHolders = accepted.length > 0 && !mayDelayHolders(tracked, plan, accepted)
  const isChanged = hasNewHolders || plan.toRemove.length > 0 || isSplit

  return { write: isChanged || isDue ? { ...pin, holders, proven } : undefined, unrecordedAtMs }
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
