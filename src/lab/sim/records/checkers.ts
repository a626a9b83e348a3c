// Checks the guarantees of records against the clients' history and the final state of the replicas. Causality comes
// from the clients' own log of what they read, not from the cluster, so a wrong version vector is detected. Siblings
// are the concurrent values of one key, and a strict operation is a linearizable one.
//
// Each checker calls `judge` once for each case: with a sentence if the guarantee is violated, else with a falsy value.

import type { Judged } from '../judged.ts'
import type { Operation, RecordHistory, WriteName } from './history.ts'
import { isWiped, Past } from './past.ts'
import { falseAbsences, lostUpdates, reversedReads, staleReads } from './read-checkers.ts'

/** One peer's copy of one key: the values of its siblings, and whether it has a tombstone. */
export interface Held {
  values: readonly WriteName[]
  /** True if the key has a tombstone among its siblings. */
  removed: boolean
}

export interface Replica {
  peer: string
  /** By key. Includes only the keys that the peer owns in the final ring. */
  owned: ReadonlyMap<string, Held>
}

/** One value of a key on one peer. `values` lists all siblings there, including this one. */
interface Sibling extends Pick<Held, 'values'> {
  peer: string
  key: string
  write: WriteName
}

/** The values that a watcher has received since `sinceMs`, by key. */
export interface Watched {
  peer: string
  sinceMs: number
  shown: ReadonlyMap<string, ReadonlySet<WriteName>>
}

export interface Ending {
  replicas: readonly Replica[]
  /** Peers whose disks were lost. Writes that only they acknowledged may be lost. */
  wiped: ReadonlySet<string>
  /** By peer, the hash of its list of members. */
  epochs: ReadonlyMap<string, string>
  /** By peer, the number of writes that it still has to deliver to their owners. */
  hints: ReadonlyMap<string, number>
  watchers: readonly Watched[]
}

/** Runs all checkers of this file and of read-checkers.ts. */
export function checkRecords(history: RecordHistory, ending: Ending, judged: Judged): void {
  const past = new Past(history)

  lostWrites(judged, past, ending)
  falseSiblings(judged, past, ending)
  resurrections(judged, past, ending)
  falseConflicts(judged, past, ending)
  falseAbsences(judged, past, ending)
  missedByWatchers(judged, past, ending)

  lostUpdates(judged, past)
  staleReads(judged, past)
  reversedReads(judged, past)

  divergences(judged, ending)
  epochsApart(judged, ending)
  undeliveredHints(judged, ending)
}

/**
 * No acknowledged write is lost, unless every peer that acknowledged it lost its disk. A removal leaves no value to
 * look for, so the writes that it may have removed are exempt. `resurrections` detects lost removals.
 */
export function lostWrites(judged: Judged, past: Past, { replicas, wiped }: Ending): void {
  const judge = judged.checker('no acknowledged write is lost')
  const removals = past.writes.filter(({ kind, outcome }) => kind === 'remove' && outcome !== 'failed')

  for (const operation of past.writes) {
    const { id, key, write, outcome, acknowledgedBy, kind } = operation
    if (outcome !== 'done' || kind === 'remove' || isWiped(operation, wiped)) continue

    const survivingWrites = past.closure(replicas.flatMap(({ owned }) => owned.get(key)?.values ?? []))
    const isRemoved = removals.some((removal) => removal.key === key && past.closure(removal.saw).has(write))
    const sentence = `#${id}: ${write} of ${key} was acknowledged by ${acknowledgedBy.join(' ')}; no owner has it or a write that replaced it`
    const isLost = !survivingWrites.has(write) && !isRemoved
    judge(isLost ? sentence : undefined, key)
  }
}

/** Every sibling was written to this key, was not refused, occurs once, and is not replaced by another sibling. */
export function falseSiblings(judged: Judged, past: Past, { replicas }: Ending): void {
  const judge = judged.checker('siblings are neither lost nor false')
  for (const sibling of siblingsIn(replicas)) judge(faultOf(sibling, past), sibling.key)
}

function faultOf({ peer, key, write, values }: Sibling, past: Past): string | undefined {
  const operation = past.operation(write)
  if (!operation) return `${peer} has ${write} of ${key}, which nobody wrote`
  if (operation.key !== key) return `${peer} has ${write} at ${key}; it was written to ${operation.key}`
  if (operation.outcome === 'failed') return `${peer} has ${write} of ${key}; its writer was told that it failed`

  const newer = values.find((other) => past.before(other).has(write))
  if (newer !== undefined) return `${peer} shows ${write} of ${key} as a sibling of ${newer}, which replaced it`

  if (new Set(values).size < values.length) return `${peer} has a sibling of ${key} twice: ${values.join(' ')}`
  return undefined
}

/** A value that an acknowledged write or removal has replaced never reappears. */
export function resurrections(judged: Judged, past: Past, { replicas, wiped }: Ending): void {
  const judge = judged.checker('what was replaced or deleted stays so')
  const replacerByWrite = new Map<WriteName, Operation>()
  const siblings = siblingsIn(replicas)
  for (const operation of past.writes) {
    if (operation.outcome !== 'done' || isWiped(operation, wiped)) continue
    for (const write of past.before(operation.write)) replacerByWrite.set(write, operation)
  }

  for (const [write, replacer] of replacerByWrite) {
    const revived = siblings.find((sibling) => sibling.write === write)
    const replacement = `#${replacer.id} (${replacer.kind} ${replacer.write})`
    const violation =
      revived && `${revived.peer} has ${write} of ${revived.key} again, which ${replacement} had replaced`
    judge(violation, revived?.key)
  }
}

/**
 * A quorum write replaces each value that a quorum of owners had acknowledged before it began: that value is neither
 * in its result nor in the final state. Stand-ins and lost disks void this.
 */
export function falseConflicts(judged: Judged, past: Past, { replicas, wiped }: Ending): void {
  const judge = judged.checker('quorum writes in turn never conflict')
  const finalValues = new Set(siblingsIn(replicas).map(({ write }) => write))
  const byOwners = past.writes.filter(
    ({ isQuorum, outcome, hadStandIns }) => isQuorum && outcome === 'done' && !hadStandIns,
  )
  const intact = byOwners.filter(({ acknowledgedBy }) => !acknowledgedBy.some((peer) => wiped.has(peer)))

  for (const later of intact) {
    const { id, key, values, startMs } = later
    const earlier = intact.filter((other) => other.key === key && other.id < id && other.endMs <= startMs)
    if (earlier.length === 0) continue

    const kept = earlier.find(({ write }) => values.includes(write) || finalValues.has(write))
    judge(kept && `#${id} did not replace ${kept.write} of ${key}, which #${kept.id} had written before`, key)
  }
}

function siblingsIn(replicas: readonly Replica[]): Sibling[] {
  const siblings: Sibling[] = []
  for (const { peer, owned } of replicas) {
    for (const [key, { values }] of owned) {
      for (const write of values) siblings.push({ peer, key, write, values })
    }
  }
  return siblings
}

/** Once the cluster has settled, all owners of a key have the same siblings. */
export function divergences(judged: Judged, { replicas }: Ending): void {
  const judge = judged.checker('replicas converge')
  const firstCopyByKey = new Map<string, { peer: string; shown: string }>()
  for (const { peer, owned } of replicas) {
    for (const [key, held] of owned) {
      const shown = describe(held)
      const other = firstCopyByKey.get(key)
      if (!other) {
        firstCopyByKey.set(key, { peer, shown })
        continue
      }

      const sentence = `${other.peer} has ${other.shown} at ${key}, ${peer} has ${shown}`
      judge(other.shown === shown ? undefined : sentence, key)
    }
  }
}

function describe({ values, removed }: Held): string {
  const sorted = values.toSorted().join(' ')
  if (removed) return `${sorted} (removed)`
  return sorted || 'nothing'
}

export function epochsApart(judged: Judged, { epochs }: Ending): void {
  const sentence = [...epochs].map(([peer, epoch]) => `${peer} has ${epoch.slice(0, 12)}`).join(', ')
  const [first] = epochs.values()
  for (const epoch of epochs.values()) judged.check('membership converges', epoch === first, sentence)
}

export function undeliveredHints(judged: Judged, { hints }: Ending): void {
  for (const [peer, count] of hints)
    judged.check('hints are delivered', count === 0, `${peer} still keeps ${count} hints`)
}

/**
 * A watcher on an owner receives every final value that was written while it watched, or a successor. Watchers on other
 * peers are not checked, since they rely on gossip, which may be lost.
 */
export function missedByWatchers(judged: Judged, past: Past, { watchers, replicas }: Ending): void {
  const judge = judged.checker('watchers see every final version')
  for (const { peer, sinceMs, shown } of watchers) {
    const owned = replicas.find((replica) => replica.peer === peer)?.owned ?? []
    for (const [key, { values }] of owned) {
      const fresh = values.filter((write) => (past.operation(write)?.startMs ?? 0) > sinceMs)
      if (fresh.length === 0) continue

      const notified = past.closure(shown.get(key) ?? [])
      const missed = [...new Set(fresh).difference(notified)].join(' ')
      judge(missed && `the watcher at ${peer} was not notified of ${missed} of ${key}`, key)
    }
  }
}
