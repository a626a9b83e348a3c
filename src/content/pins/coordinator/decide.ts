// Decides the next step for one pin or group: which members should store a copy, which may release theirs, and what to
// write into the pin's record. This file has no side effects; coordinator.ts executes the decision. plan.ts chooses the
// holders. Members that should hold the pin are its *targets*. A pin is *settled* when nothing is left to do for it.
//
// A *refresh* repeats the request to the holders of a settled pin, so that they know that their copies are still
// needed.
// `isSplit` means that the record has concurrent values, which the next write merges into one.

import type { CopyEvent } from '../../../core/copy-log.ts'
import type { PeerId } from '../../../core/peer.ts'
import { times } from '../../../core/times.ts'
import { hasExpiredRequest, mayBeRemoved } from '../expiry.ts'
import type { HoldRequest } from '../messages.ts'
import { awaitedName, isExpired, postponed } from '../named-expiry.ts'
import { copiesOf, isTrash, type Pin } from '../pin.ts'
import { isSmall } from '../small-pins.ts'
import { afterExpiry, type Deadline } from '../trash.ts'
import { awaitsAudit, needsRequest, type QueuePosition, requestsTo } from './hold-requests.ts'
import { holderChanges, removalOfAll } from './holder-changes.ts'
import { nextRecord } from './next-record.ts'
import type { Plan, Standing } from './plan.ts'
import { type ClusterState, planFor, possibleHolders, standingOf } from './situation.ts'
import { isWorthAsking, type Timers, type TrackedPin } from './tracked-pin.ts'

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
  /** The names that point at each expired pin, by its key. A pin is missing while they are unknown. */
  names?: ReadonlyMap<string, readonly string[]> | undefined
  queues?: ReadonlyMap<PeerId, QueuePosition>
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
  /** The coordinator may drop what the members have answered about this pin. */
  forgetsAnswers?: boolean
  timers?: Timers
}

export function decide(tracked: TrackedPin, input: DecisionInput): Decision {
  const { pin, answers, released } = tracked
  const { deadline, presence } = input

  if (hasExpiredRequest(input, pin, deadline)) {
    const names = input.names && isExpired(pin, deadline.nowMs) ? input.names.get(tracked.key) : []
    if (!input.mayExpire || !names) return { isSettled: false }

    const kept = awaitedName(pin, names) === undefined ? pin : postponed(pin, deadline.nowMs)
    return { write: afterExpiry(kept, deadline.nowMs, input.trashMs, deadline.provenMs) }
  }

  if (pin.pinRequests.length === 0) return decideEnded(tracked, input)
  if (isTrash(pin)) {
    // Members with a complete copy keep it, and the others stop fetching.
    const involved = [...new Set([...pin.holders, ...answers.keys()])]
    return { isSettled: true, release: involved.filter((peer) => !released.has(peer) && presence.seesPeer(peer)) }
  }

  // A large pin is split into groups. Each has a record of its own, and is decided on separately.
  const hasGroups = Boolean(pin.set)
  return hasGroups ? { isSettled: true } : decideRequested(tracked, input)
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
