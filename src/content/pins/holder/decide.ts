// The decisions of a holder, which keeps *replicas* (copies) for the cluster: whether to accept a request, what to do
// after a fetch has failed, and what to report. Pure; holder.ts owns the state and executes them.
// ../reconcile/decide.ts decides when a complete copy is released.
import type { CID } from 'multiformats/cid'
import type { PeerId } from '../../../core/peer.ts'
import { times } from '../../../core/times.ts'
import { formatSize } from '../../../core/units.ts'
import { pinLimits, pinTimes } from '../limits.ts'
import type { HolderProgress } from '../messages.ts'
import { isTrash, type Pin } from '../pin.ts'
import type { HolderSpace, Verdict } from '../room.ts'
import type { Replica } from './copy-index.ts'

/** What the holder remembers about fetching one replica. It is not stored. Times are monotonic. */
export interface FetchState {
  /** The root being fetched; for a group, its manifest. */
  readonly cid: CID
  /** The number of confirmed copies on other members, according to the last hold request. */
  readonly others: number
  /** The members that the last hold request named as sources. */
  readonly from: readonly PeerId[]
  /** When the last hold request arrived. */
  readonly askedAtMs: number | undefined
  /** A member whose audit this machine has failed. It probably has the missing block. */
  readonly auditor: PeerId | undefined
  readonly doneBytes: number
  /** Why the last attempt failed. */
  readonly why: string | undefined
  /** True if the last attempt failed for lack of space. */
  readonly isFull: boolean
  /** With `isFull`: the replica may still fit, once it has been measured or other work has ended. */
  readonly isUndecided: boolean
  /** The number of consecutive attempts that have waited for space. */
  readonly waits: number
  /** The number of consecutive failures, which sets the retry delay. Lack of space or an invalid pin counts as many. */
  readonly failures: number
  /** The replica is fetched on its own, because a batch that included it has failed. */
  readonly isAlone?: boolean
  readonly retryAtMs: number
  /** When every byte was last read or received. */
  readonly readAtMs: number
}

export const retryNow = { retryAtMs: 0, failures: 0 }
export const noObstacle = { isFull: false, isUndecided: false, why: undefined }

/** The state for the replica's current revision, given the last one. */
export function currentState({ cid, sizeBytes }: Replica, last: FetchState | undefined): FetchState {
  if (last?.cid === cid) return last

  if (last) {
    // A new revision is tried at once. Of the earlier failures, only a lack of space still applies to it.
    const why = last.isFull ? last.why : undefined
    return { ...last, ...retryNow, cid, why, doneBytes: Math.min(last.doneBytes, sizeBytes) }
  }

  return {
    cid,
    others: 0,
    from: [],
    askedAtMs: undefined,
    auditor: undefined,
    ...retryNow,
    ...noObstacle,
    doneBytes: 0,
    waits: 0,
    readAtMs: Number.NEGATIVE_INFINITY,
  }
}

export type Space = Pick<HolderSpace, 'capacity' | 'usedBytes' | 'comingBytes'>

export type Admission =
  /** With `releases`, the holder also releases the replica if it has begun to fetch one. */
  | { action: 'refuse'; why: string; releases?: boolean }
  /** `needsSpace`: the replica is new and counts against the capacity. */
  | { action: 'accept'; isPreferred: boolean; needsSpace: boolean }

/**
 * Decides whether to accept a hold request. `others`: confirmed copies elsewhere. `refusal`: why the same request was
 * refused, if the space has not changed since.
 */
export function admit(
  { pin, others }: { pin: Pin; others: number },
  replica: Replica | undefined,
  { self, space, refusal }: { self: PeerId; space: Space; refusal: string | undefined },
): Admission {
  if (!replica && isTrash(pin)) return { action: 'refuse', why: 'the content has been removed' }

  // A folder's placement can exclude members. Such a member still accepts a group that it has held before, or whose
  // confirmed copy it can take over, as when the last holder leaves.
  const placement = pin.group?.placement
  const isExcluded = placement?.excluded.includes(self)
  const acceptsAnyway = others !== 0 || replica?.wasHeld
  if (isExcluded && !acceptsAnyway) {
    const why = 'the machine keeps only part of the folder, or keeps it only as ordinary files (lean)'
    return { action: 'refuse', why, releases: true }
  }

  const isPreferred = placement?.preferred.includes(self) === true
  const needsSpace = !replica && !isPreferred
  if (needsSpace && refusal !== undefined) return { action: 'refuse', why: refusal }

  const mayExceedCapacity = isPreferred || replica?.wasHeld
  if (pin.sizeBytes > space.capacity && !mayExceedCapacity)
    return { action: 'refuse', why: noRoom(pin.sizeBytes, space) }

  return { action: 'accept', isPreferred, needsSpace }
}

/**
 * True if a failing replica gets a new pin request. Content that is added again may bring the blocks that were missing.
 */
export function isAddedAgain(replica: Replica, state: FetchState, { pinRequests }: Pin): boolean {
  const isNew = ({ id }: { id: string }): boolean => !replica.pin.pinRequests.some((known) => known.id === id)
  return isFailing(replica, state) && !state.isFull && pinRequests.some(isNew)
}

/**
 * Decides whether a fetch without space waits or fails. Space may become free after a collection or another fetch. The
 * wait is measured in attempts, because a time limit would run out while the machine sleeps.
 */
export function afterNoSpace(
  { waits: before }: FetchState,
  verdict: Verdict,
  nowMs: number,
): { hasFailed: boolean; state: Partial<FetchState> } {
  const waits = verdict === 'later' ? before + 1 : 0
  const hasFailed = verdict === 'full' || waits * pinTimes.roomRetryMs > times.roomWaitMs

  if (hasFailed) return { hasFailed, state: { waits } }
  return { hasFailed, state: { waits, retryAtMs: nowMs + pinTimes.roomRetryMs } }
}

export interface Failure {
  code: string | undefined
  why: string
  hasPartial: boolean
}

/**
 * Decides what follows a failed fetch. `giveUp` releases the replica, so that its coordinator chooses another member.
 */
export function afterFailure(
  { pin, wasHeld }: Replica,
  state: FetchState,
  { code, why, hasPartial }: Failure,
  nowMs: number,
): { action: 'giveUp' | 'retry'; state: Partial<FetchState> } {
  // Give up for lack of space, unless this machine has an earlier revision or a partial copy. Giving up would release
  // those blocks, which may exist nowhere else.
  const hasEarlierRevision = pin.group !== undefined && wasHeld
  if (code === 'NO_ROOM' && !hasEarlierRevision && !hasPartial) {
    return { action: 'giveUp', state: { why, isFull: true, retryAtMs: nowMs + pinTimes.holdRetryMostMs } }
  }

  // A failure that will not pass soon goes straight to the longest delay.
  const isFull = code === 'STORE_FULL' || code === 'NO_ROOM'
  const isLasting = isFull || code === 'PIN_INVALID'
  const failures = isLasting ? pinLimits.holdFailuresCounted : state.failures

  const delayMs = pinTimes.holdRetryFirstMs * 2 ** Math.min(failures, pinLimits.holdFailuresCounted)
  const retryAtMs = nowMs + Math.min(delayMs, pinTimes.holdRetryMostMs)
  return { action: 'retry', state: { why, isFull, failures: failures + 1, retryAtMs } }
}

export function progressOf({ isHeld, sizeBytes, pin, cid }: Replica, state: FetchState): HolderProgress {
  const { doneBytes, why, isFull } = state
  // Only a group reports its root, which changes with each revision.
  const root = pin.group ? cid.toString() : undefined

  if (isHeld) return { state: 'held', doneBytes: sizeBytes, why: undefined, root }

  // `full` without a reason means that the replica may still fit. The coordinator then asks another member, but a user
  // who waits for the copy keeps waiting.
  if (isFull && state.isUndecided) return { state: 'full', doneBytes, why: undefined, root }

  if (why === undefined) return { state: 'fetching', doneBytes, why, root }
  return { state: isFull ? 'full' : 'failing', doneBytes, why, root }
}

/** True if the last attempt to fetch the replica has failed. */
export function isFailing({ isHeld }: Replica, { why }: FetchState): boolean {
  return !isHeld && why !== undefined
}

export function noRoom(needBytes: number, { usedBytes, comingBytes, capacity }: Space): string {
  const leftBytes = Math.max(0, capacity - usedBytes - comingBytes)
  return `the copy needs ${formatSize(needBytes)} more, but only ${formatSize(leftBytes)} of the machine's ${formatSize(capacity)} capacity is free`
}
