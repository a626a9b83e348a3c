// Tracks which writes of a key are still current, without using any clock. A store numbers each write that it issues,
// and the pair of store and number is a *dot*. The state of a key is a set of concurrent writes (*siblings*), with the
// highest number seen from each store. A dot that was seen, but belongs to no sibling, has been replaced.
//
// For example, one replica has the sibling A1. Another has seen A1 and B1, but has only the sibling B1. So A1 was
// replaced, and their merge keeps only B1. Replicas may merge in any order, and as often as they like.
//
// This works only if having seen A5 implies having seen A1 to A4, as far as they belong to this key. So a store always
// sends its whole set, and takes a new ID once it has given up or may have lost a set (see dots.ts).
//
// Based on "Dotted Version Vectors: Efficient Causality Tracking for Distributed Key-Value Stores" (Preguica, Baquero,
// Almeida, Fonte, Goncalves, 2012).

import type { PeerId } from '../../core/peer.ts'
import { recordLimits } from './limits.ts'

export type StoreId = string
/** A random ID that the author gives a write. A write that two stores have issued has two dots and one ID. */
export type WriteId = string

/** Identifies one write as a store has issued it: the store, and the value of its counter. */
export interface Dot {
  readonly store: StoreId
  /** Grows with every dot that the store issues, whatever the key. */
  readonly count: number
}

/** For each store, the highest count seen. */
export type Vector = ReadonlyMap<StoreId, number>

/** The state of a key that a reader has seen: the causal context of its next write. */
export interface Version {
  readonly seen: Vector
  /** The siblings that were current, sorted. */
  readonly writes: readonly WriteId[]
}

/** A write as its author signed it. */
export interface Write {
  readonly key: string
  /** Undefined removes the key. */
  readonly value: Uint8Array | undefined
  readonly author: PeerId
  readonly id: WriteId
  readonly context: Version
  /** Wall time of the author, to choose what to show first; decides nothing else. */
  readonly atMs: number
  /** All of the above and the signature, encoded. */
  readonly bytes: Uint8Array
}

export interface Sibling {
  /** The known dots under which the write was issued, sorted. There are several only after a retry. */
  readonly dots: readonly Dot[]
  readonly write: Write
}

/** A replaced write. It is remembered so that a late duplicate under another dot is recognized. */
export interface PastWriteId {
  /** Higher for later replacements, so that the oldest can be forgotten first. See `rankOf`. */
  readonly rank: number
  readonly id: WriteId
}

export interface SiblingSet {
  readonly seen: Vector
  /** Sorted by write ID, without duplicates. */
  readonly siblings: readonly Sibling[]
  /** The replaced writes with the highest ranks, sorted by rank and ID. */
  readonly past: readonly PastWriteId[]
}

export const emptySet: SiblingSet = { seen: new Map(), siblings: [], past: [] }

/** Estimates a set's memory in bytes. Each write counts twice, because it is held both encoded and decoded. */
export function weightOf({ siblings }: SiblingSet): number {
  return siblings.reduce((sum, { write }) => sum + 2 * write.bytes.byteLength, 1_024)
}

export function versionOf(set: SiblingSet): Version {
  return { seen: set.seen, writes: set.siblings.map(({ write }) => write.id) }
}

/** Two versions are equal if they have the same current writes, since a replaced write never becomes current again. */
export function sameVersion(a: Version, b: Version): boolean {
  return a.writes.length === b.writes.length && a.writes.every((id, index) => id === b.writes[index])
}

/** The condition of compare-and-set. The empty version matches a key without a value, including a removed one. */
export function matches(set: SiblingSet, expected: Version): boolean {
  return expected.seen.size === 0 ? isRemoved(set) : sameVersion(versionOf(set), expected)
}

/** True if the write is current in the set, or was replaced in it not long ago. */
export function knows(set: SiblingSet, id: WriteId): boolean {
  return set.siblings.some(({ write }) => write.id === id) || set.past.some((past) => past.id === id)
}

/** Merges two sets, keeping the siblings that neither has seen replaced. */
export function merge(a: SiblingSet, b: SiblingSet): SiblingSet {
  if (a === b || isNothing(b)) return a
  if (isNothing(a)) return b

  // Remember the replaced writes, so that a late duplicate under another dot does not resurrect one. The write that
  // replaced them is not known here, so they get the lowest rank.
  const justReplaced = [...replacedSiblings(b, { by: a }), ...replacedSiblings(a, { by: b })].map(withLowestRank)
  const past = joinedPast(joinedPast(a.past, b.past), justReplaced)

  // `past` has a limited length, so it may lack some of `justReplaced`.
  const replacedIds = new Set([...past, ...justReplaced].map(({ id }) => id))
  const current = [...a.siblings, ...b.siblings].filter(({ write }) => !replacedIds.has(write.id))

  return { seen: joined(a.seen, b.seen), siblings: onePerWrite(current), past }
}

const withLowestRank = (id: WriteId): PastWriteId => ({ rank: 0, id })

/** Combines the siblings that are the same write into one with all their dots, and sorts the result. */
function onePerWrite(siblings: readonly Sibling[]): Sibling[] {
  const byId = new Map<WriteId, Sibling>()
  for (const sibling of siblings) {
    const { id } = sibling.write
    const sameWrite = byId.get(id)
    byId.set(id, sameWrite ? { ...sameWrite, dots: joinedDots(sameWrite.dots, sibling.dots) } : sibling)
  }
  return sortedById(byId.values())
}

/** The siblings of `set` that the set `by` has replaced: it has seen one of their dots, but no longer has that dot. */
function replacedSiblings(set: SiblingSet, { by: other }: { by: SiblingSet }): WriteId[] {
  const isReplaced = ({ dots, write }: Sibling) => {
    const dotsInOther = other.siblings.find((sibling) => sibling.write.id === write.id)?.dots ?? []
    return dots.some((dot) => covers(other.seen, dot) && !hasDot(dotsInOther, dot))
  }
  return set.siblings.filter(isReplaced).map(({ write }) => write.id)
}

/** Adds a write under a new dot, replacing the siblings that its author had seen. A known write changes nothing. */
export function issue(set: SiblingSet, write: Write, dot: Dot): SiblingSet {
  if (knows(set, write.id)) return set

  const { seen, writes } = write.context
  const isReplaced = (sibling: Sibling): boolean =>
    sibling.dots.some((siblingDot) => covers(seen, siblingDot)) || writes.includes(sibling.write.id)
  const replacedHere = set.siblings.filter(isReplaced).map((sibling) => sibling.write.id)
  const remaining = set.siblings.filter((sibling) => !isReplaced(sibling))

  const rank = rankOf(seen)
  const replaced = Array.from(new Set([...writes, ...replacedHere]), (id) => ({ rank, id }))

  return {
    seen: joined(joined(set.seen, seen), new Map([[dot.store, dot.count]])),
    siblings: sortedById([...remaining, { dots: [dot], write }]),
    past: joinedPast(set.past, replaced),
  }
}

/** The sum of the counts that a write's author had seen. It grows along every chain of writes. */
function rankOf(seen: Vector): number {
  let sum = 0
  for (const count of seen.values()) sum += count
  // Clamp the sum, because the author can claim arbitrary counts.
  return Math.min(sum, Number.MAX_SAFE_INTEGER)
}

/** True if merging `b` into `a` would change neither the siblings nor the version vector of `a`. */
export function includes(a: SiblingSet, b: SiblingSet): boolean {
  const hasSeenAll = [...b.seen].every(([store, count]) => (a.seen.get(store) ?? 0) >= count)
  if (!hasSeenAll) return false

  const wouldLoseSibling = replacedSiblings(a, { by: b }).length > 0
  if (wouldLoseSibling) return false

  // After a retry, a write has two dots. If `b` has it under a dot that `a` has replaced, a merge removes the write,
  // even though `a` still has it under the other dot.
  const currentIds = new Set(a.siblings.map(({ write }) => write.id))
  const wouldLoseRetriedWrite = replacedSiblings(b, { by: a }).some((id) => currentIds.has(id))
  return !wouldLoseRetriedWrite
}

/** Siblings in display order, the same on every peer: values before tombstones, then newest by the author's clock. */
export function shownOrder(set: SiblingSet): Sibling[] {
  return set.siblings.toSorted(({ write: a }, { write: b }) => {
    const isTombstoneA = a.value === undefined
    const isTombstoneB = b.value === undefined
    if (isTombstoneA !== isTombstoneB) return isTombstoneA ? 1 : -1

    if (a.atMs !== b.atMs) return b.atMs - a.atMs
    return a.id < b.id ? 1 : -1
  })
}

/** True if the set has no value: it is empty or has only tombstones. */
export function isRemoved(set: SiblingSet): boolean {
  return set.siblings.every(({ write }) => write.value === undefined)
}

export function covers(seen: Vector, dot: Dot): boolean {
  return (seen.get(dot.store) ?? 0) >= dot.count
}

export function joined(a: Vector, b: Vector): Vector {
  const join = new Map(a)
  for (const [store, count] of b) if ((join.get(store) ?? 0) < count) join.set(store, count)
  return join
}

function isNothing(set: SiblingSet): boolean {
  return set.seen.size === 0
}

function hasDot(dots: readonly Dot[], dot: Dot): boolean {
  return dots.some((other) => compareDots(other, dot) === 0)
}

function joinedDots(a: readonly Dot[], b: readonly Dot[]): readonly Dot[] {
  const added = b.filter((dot) => !hasDot(a, dot))
  return added.length === 0 ? a : [...a, ...added].sort(compareDots)
}

function sortedById(siblings: Iterable<Sibling>): Sibling[] {
  return [...siblings].sort((a, b) => compareTexts(a.write.id, b.write.id))
}

/** Combines two lists of replaced writes without duplicates, and keeps the `pastIdsMax` with the highest ranks. */
function joinedPast(a: readonly PastWriteId[], b: readonly PastWriteId[]): readonly PastWriteId[] {
  if (b.length === 0) return a

  const highestFirst = b.concat(a).sort((x, y) => y.rank - x.rank || compareTexts(x.id, y.id))
  const ids = new Set<WriteId>()
  const past: PastWriteId[] = []
  for (const entry of highestFirst) {
    if (ids.has(entry.id)) continue
    ids.add(entry.id)
    past.push(entry)
    if (past.length === recordLimits.pastIdsMax) break
  }
  return past
}

export function compareDots(a: Dot, b: Dot): number {
  return compareTexts(a.store, b.store) || a.count - b.count
}

function compareTexts(a: string, b: string): number {
  if (a === b) return 0
  return a < b ? -1 : 1
}
