// Checks what strict (linearizable) operations and quorum reads have returned. Each checker calls `judge` once for each
// case: with a sentence if the guarantee is violated, else with a falsy value.
import type { Judged } from '../judged.ts'
import type { Operation, WriteName } from './history.ts'
import { isWiped, type Past } from './past.ts'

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
    const completed = past.writes.filter((other) => other.kind !== 'remove' && isStrictBefore(other, key, startMs))
    const missed = completed.find(({ write }) => !seen.has(write) && !isRemovedBefore(past, { key, write }, endMs))

    const said = `#${id} read ${values.join(' ') || 'nothing'} at ${key}`
    judge(missed && `${said} after #${missed.id} had written ${missed.write}`, key)
  }
}

/** True if a removal that began before `atMs` has replaced the write. */
function isRemovedBefore(past: Past, { key, write }: { key: string; write: WriteName }, atMs: number): boolean {
  const removals = past.writes.filter((other) => other.kind === 'remove' && other.key === key && other.startMs < atMs)
  return removals.some((removal) => past.before(removal.write).has(write))
}

/** A strict read returns no failed write, and no value that an earlier strict operation has seen replaced. */
export function reversedReads(judged: Judged, past: Past): void {
  const judge = judged.checker('strict reads never go back')
  for (const read of past.operations.filter(isStrictRead)) judge(reversalBy(read, past), read.key)
}

/** Describes how a read contradicts the strict operations that ended before it began; undefined if it does not. */
function reversalBy({ id, key, values, startMs, endMs }: Operation, past: Past): string | undefined {
  const earlier = past.operations.filter((other) => isStrictBefore(other, key, startMs))
  const observedWrites = [...new Set(earlier.flatMap(writesObservedBy))]
  const replaced = new Set(observedWrites.flatMap((write) => [...past.before(write)]))

  const wrong = values.find((write) => replaced.has(write) || past.operation(write)?.outcome === 'failed')
  if (wrong) return `#${id} read ${wrong} at ${key}, which had failed or been replaced`

  const isDenied = values.length === 0 && observedWrites.length > 0 && !mayBeRemoved(past, key, endMs)
  if (isDenied) return `#${id} read nothing at ${key} after ${observedWrites.at(-1)}`
  return undefined
}

/** A write has observed its own value, and a read the values that it returned. */
function writesObservedBy({ write, values }: Operation): readonly WriteName[] {
  return write === undefined ? values : [write]
}

/** A quorum read never reports a key as absent after a quorum of its owners has acknowledged it. */
export function falseAbsences(judged: Judged, past: Past, { wiped }: { wiped: ReadonlySet<string> }): void {
  const judge = judged.checker('a quorum read never denies an acknowledged key')
  for (const { id, kind, key, outcome, values, startMs, endMs } of past.operations) {
    if (kind !== 'quorum get' || outcome !== 'done' || mayBeRemoved(past, key, endMs)) continue
    const written = past.writes.find((write) => isStrictBefore(write, key, startMs) && !isWiped(write, wiped))
    if (written) judge(values.length === 0 && `#${id} read nothing at ${key} after #${written.id}`, key)
  }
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
