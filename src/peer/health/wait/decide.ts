// Decides from a series of observations whether work is done, in progress, or blocked. Work is done only when an
// observation has no reason to wait. Elapsed time can only turn a lasting obstacle into a failure. Each kind of reason
// has a patience: how long it may stay unchanged. The kind 'untracked' means that no more specific obstacle is known.
import type { PinInfo, Replication } from '../../../api/pins.ts'
import type { WaitReason } from '../../../api/wait.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { hasPossibleCopies, isUndecided } from '../../../content/pins/verdict.ts'
import type { Membership } from '../../../core/ports.ts'
import { patienceMs, waitLimits } from './limits.ts'

/** When each of the current reasons was first observed, by its JSON. A reason whose figures change is a new one. */
export type FirstSeen = ReadonlyMap<string, number>

export interface Decision {
  outcome: 'done' | 'working' | 'blocked'
  firstSeen: FirstSeen
}

export function decide(reasons: readonly WaitReason[], before: FirstSeen, nowMs: number): Decision {
  const firstSeen = new Map<string, number>()
  let isWorking = false

  for (const reason of reasons) {
    // Leave out the error message. Its counters and remaining times change, which would be mistaken for progress.
    const key = JSON.stringify({ ...reason, why: undefined })
    const sinceMs = before.get(key) ?? nowMs
    firstSeen.set(key, sinceMs)

    if (nowMs - sinceMs < patienceOf(reason)) isWorking = true
  }

  if (reasons.length === 0) return { outcome: 'done', firstSeen }
  return { outcome: isWorking ? 'working' : 'blocked', firstSeen }
}

function patienceOf({ kind, copies, pin }: WaitReason): number {
  const isFolder = pin === undefined
  const awaitsFirstCopy = isFolder && copies === 0
  if (!awaitsFirstCopy) return patienceMs[kind]

  // Right after a change, a folder may still report an obstacle from before it. Allow time for the first copy anyway.
  return Math.max(patienceMs[kind], waitLimits.firstCopyMs)
}

/** The reasons to wait for a folder's copies. `hasHolder` is true if some member can hold a complete copy. */
export function replicationReasons(
  { state, cause, copies, wanted, why, lost }: Replication,
  { hasHolder }: { hasHolder: boolean },
): WaitReason[] {
  if (state === 'safe') return []
  if (state === 'copying') return [{ kind: 'copying', copies, wanted }]

  if (state === 'unavailable') {
    const paths = lost?.paths.slice(0, waitLimits.pathsNamed)
    return [{ kind: 'lost', files: lost?.files, paths, peers: lost?.away }]
  }

  // If further copies need more members, waiting helps only for a first copy that some member can hold.
  const lacksMembers = state === 'waiting' && cause === 'members'
  const mayGetFirstCopy = copies === 0 && hasHolder
  if (lacksMembers && !mayGetFirstCopy) return []

  const kind = state === 'unknown' ? 'untracked' : obstacleOf(cause)
  return [{ kind, copies, wanted, why }]
}

export function pinReasons(info: PinInfo): WaitReason[] {
  const { cid: pin, state, cause, held, open: openOnMachines = 0, copies: wanted, size, why } = info
  if (state === 'incomplete') return [{ kind: 'lost', pin }]
  // A null size marks a local pin, of which the cluster has no record yet.
  if (size === null) return [{ kind: 'untracked', pin, why }]
  if (state === 'held') return []

  const lacksMembers = state === 'waiting' && cause === 'members'
  const hasSomeCopy = held + openOnMachines > 0
  if (lacksMembers && hasSomeCopy) return []

  const kind = isCopying(info) ? 'copying' : obstacleOf(cause)
  return [{ kind, pin, copies: held, wanted, why }]
}

function isCopying({ state, cause, why, places }: PinInfo): boolean {
  // A lack of members limits the number of copies, but does not hinder those that are being made.
  const isHindered = why !== undefined && cause !== 'members'
  if (state === 'copying' && !isHindered) return true

  // A member that was merely asked for a copy does not count. It may never start, as when it is cut off.
  return places.some((place) => place.state === 'fetching' || isUndecided(place))
}

/**
 * True if some members that offer space are offline, but need not be waited for. They must all be sleepers (machines
 * that are often off), and there must be enough copies once theirs are counted (`copiesWithAway`).
 */
export function sufficeWithSleepers(membership: Membership, copiesWithAway: number, wanted: number): boolean {
  const holders = membership.view().members.filter(({ capacity }) => capacity > 0)
  const away = holders.filter(({ peer }) => membership.member(peer)?.liveness === 'dead')
  const areOnlySleepersAway = away.length > 0 && away.every(({ sleeps }) => sleeps)

  return areOnlySleepersAway && hasPossibleCopies(copiesWithAway, wanted, holders.length)
}

/** A lack of members is not an obstacle of its own, so it is reported like an unknown cause. */
export function obstacleOf(cause: Replication['cause']): WaitReason['kind'] {
  return cause === undefined || cause === 'members' ? 'untracked' : cause
}

const kindByErrorCode: Record<string, WaitReason['kind']> = {
  DISK_FULL: 'full',
  STORE_FULL: 'full',
  PINS_UNREACHED: 'away',
  QUORUM_UNAVAILABLE: 'away',
  FOLDER_PAUSED: 'arriving',
}

export function failureOf(error: unknown): WaitReason {
  const kind = kindByErrorCode[codeOf(error) ?? ''] ?? 'failed'
  return { kind, why: sentenceOf(error) }
}
