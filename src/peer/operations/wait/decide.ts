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
  // Be more patient with a folder that has no copies. Until replication has taken up a new change, the folder reports
  // the obstacle of the previous change, although it may still get its first copies.
  const awaitsFirstCopy = copies === 0 && pin === undefined
  return awaitsFirstCopy ? Math.max(patienceMs[kind], waitLimits.firstCopyMs) : patienceMs[kind]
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

  // Waiting would not help: further copies need more members.
  const lacksMembers = state === 'waiting' && cause === 'members'
  if (lacksMembers && (copies > 0 || !hasHolder)) return []

  const kind = state === 'unknown' ? 'untracked' : obstacleOf(cause)
  return [{ kind, copies, wanted, why }]
}

export function pinReasons(info: PinInfo): WaitReason[] {
  const { cid: pin, state, cause, held, open = 0, copies: wanted, size, places, why } = info
  if (state === 'incomplete') return [{ kind: 'lost', pin }]
  // A null size marks a local pin, of which the cluster has no record yet.
  if (size === null) return [{ kind: 'untracked', pin, why }]
  if (state === 'held') return []

  const lacksMembers = state === 'waiting' && cause === 'members'
  if (lacksMembers && held + open > 0) return []

  // If the pin reports an obstacle, count it as copying only while a member is fetching it. A member that was merely
  // asked for a copy may never start, for example if it is cut off from the majority.
  const isUnhindered = state === 'copying' && (why === undefined || cause === 'members')
  const isCopying = isUnhindered || places.some((place) => place.state === 'fetching' || isUndecided(place))
  const kind = isCopying ? 'copying' : obstacleOf(cause)

  return [{ kind, pin, copies: held, wanted, why }]
}

/**
 * Whether there is no need to wait for the offline members that offer space: all of them are sleepers (machines that
 * are often off), and with their proven copies the content has as many as are wanted and possible. False if none is
 * offline.
 */
export function sufficeWithSleepers(membership: Membership, copiesWithAway: number, wanted: number): boolean {
  const holders = membership.view().members.filter(({ capacity }) => capacity > 0)
  const away = holders.filter(({ peer }) => membership.member(peer)?.liveness === 'dead')
  const areOnlySleepersAway = away.length > 0 && away.every(({ sleeps }) => sleeps)

  return areOnlySleepersAway && hasPossibleCopies(copiesWithAway, wanted, holders.length)
}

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
