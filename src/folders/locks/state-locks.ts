// The locks in a folder's state: those of its snapshots and of its bucket's versions.
// A machine checks these to refuse a deletion; src/content/pins/locks keeps the data if another machine does not
// refuse.

import type { StateLock } from '../../content/pins/folder-set.ts'
import type { Now, Term } from '../../content/pins/retention.ts'
import { times } from '../../core/times.ts'
import { timeOf } from '../../core/units.ts'
import { locksSince } from '../bucket/locks.ts'
import type { Nodes } from '../map/nodes.ts'
import { idOf, snapshotsOf } from '../map/snapshots.ts'
import type { Snapshot, State } from '../map/types.ts'

export function lockOf({ atMs, lockedUntilMs: untilMs, top }: Snapshot): StateLock | undefined {
  if (untilMs === undefined) return undefined
  return { mode: 'compliance', forMs: Math.max(0, untilMs - atMs), untilMs, sizeBytes: top.bytes }
}

export function mayHaveLocks(state: State): boolean {
  return state.bucket !== undefined || snapshotsOf(state).some(lockOf)
}

/** The locks that are in `now` but not in `before`, including expired ones. */
export async function* stateLocksSince(nodes: Nodes, before: State | undefined, now: State): AsyncGenerator<StateLock> {
  const earlierIds = new Set(before?.snapshots?.map(idOf))
  const added = snapshotsOf(now).filter((snapshot) => !earlierIds.has(idOf(snapshot)))
  yield* added.flatMap((snapshot) => lockOf(snapshot) ?? [])

  for await (const { retention, isHeld, sizeBytes } of locksSince(nodes, before?.bucket, now.bucket)) {
    if (isHeld) yield { mode: 'hold', forMs: times.lockForeverMs, untilMs: 0, sizeBytes }
    if (!retention) continue

    const mode = retention.mode === 'COMPLIANCE' ? 'compliance' : 'governance'
    yield { mode, forMs: Math.max(0, retention.untilMs - retention.sinceMs), untilMs: retention.untilMs, sizeBytes }
  }
}

/**
 * True if a lock still applies, with its period capped at this machine's `lock.max`. A legal hold has no end date. If
 * `lock.max` is 0, no lock applies.
 */
export function isInForce({ mode, forMs, untilMs }: Term, { wallMs, maxMs }: Pick<Now, 'wallMs' | 'maxMs'>): boolean {
  const excessMs = Math.max(0, forMs - maxMs)
  return maxMs > 0 && (mode === 'hold' || wallMs < untilMs - excessMs)
}

/** True if `now` lacks a compliance lock in force that `before` had. No honest machine removes or shortens one. */
export async function hasBrokenLock(nodes: Nodes, before: State, now: State, when: Now): Promise<boolean> {
  const added = await Array.fromAsync(stateLocksSince(nodes, before, now))
  const unmatchedBySize = Map.groupBy(added, ({ sizeBytes }) => sizeBytes)

  // Each lock that is gone must be matched by a new one for the same size that lasts at least as long.
  // With the states swapped, the same function lists the locks that are gone.
  for await (const lock of stateLocksSince(nodes, now, before)) {
    if (lock.mode !== 'compliance' || !isInForce(lock, when)) continue

    const candidates = unmatchedBySize.get(lock.sizeBytes) ?? []
    const at = candidates.findIndex(({ mode, untilMs }) => mode === lock.mode && untilMs >= lock.untilMs)
    if (at < 0) return true
    candidates.splice(at, 1)
  }
  return false
}

export function untilText({ mode, untilMs }: Term): string {
  return mode === 'hold' ? 'by a legal hold' : `until ${timeOf(untilMs)}`
}
