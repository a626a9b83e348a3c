// Checks the guarantees of records against the clients' history and the final state of the replicas. Causality comes
// from the clients' own log of what they read, not from the cluster, so a wrong version vector is detected. Siblings
// are the concurrent values of one key, and a strict operation is a linearizable one.
//
// Each checker calls `judge` once for each case: with a sentence if the guarantee is violated, else with a falsy value.

import type { Judged } from '../judged.ts'
import { isWrite, type Operation, type RecordHistory, type WriteName } from './history.ts'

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
  epochs: ReadonlyMap<string, string>
  hints: ReadonlyMap<string, number>
  watchers: readonly Watched[]
}

/** Runs all checkers of this file. */
export function checkRecords(history: RecordHistory, ending: Ending, judged: Judged): void {
  const past = new Past(history)

  lostWrites(judged, past, ending)
  falseSiblings(judged, past, ending)
  resurrections(judged, past, ending)
  falseAbsences(judged, past, ending)
  missedByWatchers(judged, past, ending)

  lostUpdates(judged, past)
  staleReads(judged, past)
  reversedReads(judged, past)

  divergences(judged, ending)
  epochsApart(judged, ending)
  undeliveredHints(judged, ending)
}

/** The causal order of writes, derived from the values that each client had read before it wrote. */
export class Past {
  readonly operations: readonly Operation[]
  readonly writes: readonly (Operation & { write: WriteName })[]
  readonly #byName: Map<WriteName, Operation & { write: WriteName }>

  constructor({ operations }: Pick<RecordHistory, 'operations'>) {
    this.operations = operations
    this.writes = operations.filter(isWrite)
    this.#byName = new Map(this.writes.map((operation) => [operation.write, operation]))
  }

  operation(write: WriteName): Operation | undefined {
    return this.#byName.get(write)
  }

  /** These writes and all their causal predecessors. */
  closure(writes: Iterable<WriteName>): Set<WriteName> {
    const all = new Set(writes)
    // The loop also visits the writes that it adds to the set.
    for (const write of all) {
      for (const earlier of this.#byName.get(write)?.saw ?? []) all.add(earlier)
    }
    return all
  }

  /** The causal predecessors of a write. Empty if they are unknown. */
  before(write: WriteName): Set<WriteName> {
    const operation = this.#byName.get(write)
    return this.closure(operation && !operation.isGuess ? operation.saw : [])
  }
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
    const isRemoved = removals.some((removal) => removal.key === key && past.before(removal.write).has(write))
    const sentence = `#${id}: ${write} of ${key} was acknowledged by ${acknowledgedBy.join(' ')}; no owner has it or a write that replaced it`
    judge(!survivingWrites.has(write) && !isRemoved && sentence, key)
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

/** Of two strict compare-and-sets that expect the same version, at most one succeeds. */
export function lostUpdates(judged: Judged, past: Past): void {
  const judge = judged.checker('no lost update among strict callers')
  const firstIdByBase = new Map<string, number>()
  const readValues = new Set(past.operations.filter(isStrictRead).flatMap(({ values }) => values))

  for (const { id, kind, outcome, write, key, saw } of past.writes) {
    if (kind !== 'cas') continue
    // A write whose answer was lost has succeeded if somebody has read it.
    const hasSucceeded = outcome === 'done' || readValues.has(write)
    if (!hasSucceeded) continue

    const base = `${key} over ${[...saw].sort().join(' ')}`
    const rivalId = firstIdByBase.get(base)
    judge(rivalId !== undefined && `#${rivalId} and #${id} both succeeded in setting ${base}`, key)
    firstIdByBase.set(base, id)
  }
}

/** A strict read returns every strict write that completed before it began, or a successor of that write. */
export function staleReads(judged: Judged, past: Past): void {
  const judge = judged.checker('a quorum read sees the latest quorum write')
  for (const { id, key, values, startMs, endMs } of past.operations.filter(isStrictRead)) {
    const seen = past.closure(values)
    const removals = past.writes.filter(
      (other) => other.kind === 'remove' && other.key === key && other.startMs < endMs,
    )
    const isMissed = (write: WriteName): boolean =>
      !seen.has(write) && !removals.some((removal) => past.before(removal.write).has(write))

    const completed = past.writes.filter((other) => other.kind !== 'remove' && isStrictBefore(other, key, startMs))
    const missed = completed.find(({ write }) => isMissed(write))
    const said = `#${id} read ${values.join(' ') || 'nothing'} at ${key}`
    judge(missed && `${said} after #${missed.id} had written ${missed.write}`, key)
  }
}

/** A strict read returns no failed write, and no value that an earlier strict operation has seen replaced. */
export function reversedReads(judged: Judged, past: Past): void {
  const judge = judged.checker('strict reads never go back')
  for (const read of past.operations.filter(isStrictRead)) judge(reversalBy(read, past), read.key)
}

/** Describes how a read contradicts the strict operations that ended before it began; undefined if it does not. */
function reversalBy({ id, key, values, startMs, endMs }: Operation, past: Past): string | undefined {
  const earlier = past.operations.filter((other) => isStrictBefore(other, key, startMs))
  // An earlier write has observed its own value, and an earlier read the values that it returned.
  const observedWrites = [...new Set(earlier.flatMap((other) => other.write ?? other.values))]
  const replaced = new Set(observedWrites.flatMap((write) => [...past.before(write)]))

  const wrong = values.find((write) => replaced.has(write) || past.operation(write)?.outcome === 'failed')
  if (wrong) return `#${id} read ${wrong} at ${key}, which had failed or been replaced`

  const isDenied = values.length === 0 && observedWrites.length > 0 && !mayBeRemoved(past, key, endMs)
  if (isDenied) return `#${id} read nothing at ${key} after ${observedWrites.at(-1)}`
  return undefined
}

/** A quorum read never reports a key as absent after a quorum of its owners has acknowledged it. */
export function falseAbsences(judged: Judged, past: Past, { wiped }: Ending): void {
  const judge = judged.checker('a quorum read never denies an acknowledged key')
  for (const { id, kind, key, outcome, values, startMs, endMs } of past.operations) {
    if (kind !== 'quorum get' || outcome !== 'done' || mayBeRemoved(past, key, endMs)) continue
    const written = past.writes.find((write) => isStrictBefore(write, key, startMs) && !isWiped(write, wiped))
    if (written) judge(values.length === 0 && `#${id} read nothing at ${key} after #${written.id}`, key)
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

function isStrictBefore({ key, strict, outcome, endMs }: Operation, ofKey: string, atMs: number): boolean {
  return key === ofKey && strict && outcome === 'done' && endMs < atMs
}

function isStrictRead({ kind, strict, outcome }: Operation): boolean {
  return kind === 'get' && strict && outcome === 'done'
}

function mayBeRemoved(past: Past, key: string, byMs: number): boolean {
  return past.writes.some((write) => write.kind === 'remove' && write.key === key && write.startMs <= byMs)
}

/** True if every peer that acknowledged the write has lost its disk. */
function isWiped({ acknowledgedBy }: Operation, wiped: Ending['wiped']): boolean {
  return acknowledgedBy.length > 0 && acknowledgedBy.every((peer) => wiped.has(peer))
}

/** Once the cluster has settled, all owners of a key have the same siblings. */
export function divergences(judged: Judged, { replicas }: Ending): void {
  const judge = judged.checker('replicas converge')
  const firstCopyByKey = new Map<string, { peer: string; shown: string }>()
  for (const { peer, owned } of replicas) {
    for (const [key, held] of owned) {
      const shown = describe(held)
      const other = firstCopyByKey.get(key)
      if (other) judge(other.shown !== shown && `${other.peer} has ${other.shown} at ${key}, ${peer} has ${shown}`, key)
      else firstCopyByKey.set(key, { peer, shown })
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
