// What a folder's machines know of one name in one directory: the entries that are there now, each with the dot of the write that
// put it there, and the versions that were there before. Two states are joined without a clock and without their common past:
// an entry stays if both have it, or if the other has not seen its dot; otherwise somebody who had seen it ended it, and it
// becomes a version. Whatever the order of joins, all come to the same. Pure.
import type { Item } from '../types.ts'
import { neverHad } from './repeated-dots.ts'
import { thinned } from './thinning.ts'
import type { Dot, Entry, Form, Purged, Row, Vector, Version } from './types.ts'

export const emptyRow: Row = { live: [], past: [], purged: [], below: undefined }

export function isEmpty({ live, past, purged, below }: Row): boolean {
  return live.length + past.length + purged.length === 0 && !below
}

export function hasSeen(vector: Vector, { writer, count }: Dot): boolean {
  return (vector.get(writer) ?? 0) >= count
}

export function joinVectors(a: Vector, b: Vector): Vector {
  const joined = new Map(a)
  for (const [writer, count] of b) joined.set(writer, Math.max(count, joined.get(writer) ?? 0))
  return joined
}

/** One state's row, and all that this state has seen. */
export interface Side {
  row: Row
  vector: Vector
}

/** All but `below`, which is joined on its own. */
export function joinRows(a: Side, b: Side, keptSinceMs = Number.POSITIVE_INFINITY): Omit<Row, 'below'> {
  if (isNewTo(a, b.row)) return b.row
  const stays = (entry: Entry, { row, vector }: Side): boolean => {
    if (!hasSeen(vector, entry.dot)) return true
    const isSame = ({ dot, item }: Entry): boolean => isSameDot(dot, entry.dot) && isSameContent(item, entry.item)
    const hasDot = row.live.some(({ dot }) => isSameDot(dot, entry.dot))
    return hasDot ? row.live.some(isSame) || !row.past.some(isSame) : neverHad(row, entry, keptSinceMs, isSame)
  }
  const live = sorted([
    ...a.row.live.filter((entry) => stays(entry, b)),
    ...b.row.live.filter((entry) => stays(entry, a)),
  ])
  const purged = withoutRedundant([...a.row.purged, ...b.row.purged])
  const ended = [...a.row.live, ...b.row.live].map((entry) => ({ ...entry, untilMs: entry.atMs, by: undefined }))
  return { live, purged, past: versions([...a.row.past, ...b.row.past, ...ended], { live, purged }) }
}

/** True for what nearly all rows of a new folder are: one write, of which the other side knows nothing. */
function isNewTo({ row, vector }: Side, { live, past, purged }: Row): boolean {
  const isOne = live.length === 1 && past.length === 0 && purged.length === 0
  return isOne && row === emptyRow && !hasSeen(vector, live[0]!.dot)
}

/** The row after some of its entries were ended by a write. */
export function endEntries(row: Row, isEnded: (entry: Entry) => boolean, by: Dot, nowMs: number): Row {
  const live = row.live.filter((entry) => !isEnded(entry))
  const ended = row.live.filter(isEnded).map((entry) => ({ ...entry, untilMs: Math.max(nowMs, entry.atMs), by }))
  return { ...row, live, past: versions([...row.past, ...ended], { live, purged: row.purged }) }
}

export function addEntry(row: Row, entry: Entry): Row {
  return { ...row, live: sorted([...row.live, entry]) }
}

/** The row without any version. What others still have of them goes when they join. */
export function purge(row: Row, form: Form): Row {
  // A writer's dots reach every machine in order, so its earlier ones in this row have ended too, unless they are live here.
  const isRange = ({ writer, count }: Dot) =>
    form >= 2 && !row.live.some(({ dot }) => dot.writer === writer && dot.count <= count)
  const all = [...row.purged, ...row.past.map(({ dot }) => dot)]
  const purged = withoutRedundant(all.map((dot): Purged => (isRange(dot) ? { ...dot, andEarlier: true } : dot)))
  return { ...row, past: [], purged }
}

/** Sorted, and without dots that others in the list stand for. */
function withoutRedundant(purged: readonly Purged[]): Purged[] {
  if (purged.length === 0) return []
  const ranges = rangesOf(purged)
  const single = purged.filter((dot) => !dot.andEarlier && !isInRange(ranges, dot))
  const ranged = Array.from(ranges, ([writer, count]): Purged => ({ writer, count, andEarlier: true }))
  return [...ranged, ...uniqueBy(single, keyOfDot)].sort(compareDots)
}

/** By writer, the count up to which all dots are purged. */
function rangesOf(purged: readonly Purged[]): Vector {
  const ranges = new Map<string, number>()
  for (const { writer, count, andEarlier } of purged)
    if (andEarlier) ranges.set(writer, Math.max(count, ranges.get(writer) ?? 0))
  return ranges
}

function isInRange(ranges: Vector, dot: Dot): boolean {
  return ranges.has(dot.writer) && hasSeen(ranges, dot)
}

/** As a state's `forgottenMs`: versions were forgotten by a clock that has turned out wrong, so it is not known up to when. */
export const unknownForgottenMs = 1

/**
 * The row without versions that ended before a time. `isKnown`: whoever chose the time had seen this write. A version that another
 * write ended has not had its retention period, whatever date it bears, so it stays with the earliest end that is kept.
 */
export function forget(row: Row, beforeMs: number, isKnown: (by: Dot) => boolean = () => true): Row {
  if (row.past.every(({ untilMs }) => untilMs >= beforeMs)) return row
  const past = row.past.flatMap((version) => {
    if (version.untilMs >= beforeMs) return [version]
    return version.by && !isKnown(version.by) ? [{ ...version, untilMs: beforeMs }] : []
  })
  return { ...row, past: past.sort(compareVersions) }
}

/** The row without some versions, which no join brings back. */
export function purgeSome(row: Row, isGone: (version: Version) => boolean, form: Form): Row {
  const staying = [...row.live, ...row.past.filter((version) => !isGone(version))]
  const isRange = ({ writer, count }: Dot): boolean =>
    form >= 2 && !staying.some(({ dot }) => dot.writer === writer && dot.count <= count)
  const going = row.past.filter(isGone).map(({ dot }): Purged => (isRange(dot) ? { ...dot, andEarlier: true } : dot))
  const purged = withoutRedundant([...row.purged, ...going])
  return { ...row, purged, past: versions(row.past, { live: row.live, purged }) }
}

/** Those to keep, each once. */
function versions(all: readonly Version[], { live, purged }: Pick<Row, 'live' | 'purged'>): Version[] {
  const gone = new Set(purged.map(keyOfDot))
  const isLive = ({ dot, item }: Entry): boolean =>
    live.some((one) => isSameDot(one.dot, dot) && isSameContent(one.item, item))
  const ranges = rangesOf(purged)
  const newestFirst = all
    .filter((one) => !gone.has(keyOfDot(one.dot)) && !isInRange(ranges, one.dot) && !isLive(one))
    .sort(compareVersions)
  return thinned(uniqueBy(newestFirst, keyOfEntry), live)
}

function compareVersions(a: Version, b: Version): number {
  return b.untilMs - a.untilMs || compareDots(a.dot, b.dot) || compareTexts(endOf(a), endOf(b))
}

/** An end that names its write outranks the one that a join makes up, which has the same time after a clock that was behind. */
const endOf = ({ by }: Version) => (by ? keyOfDot(by) : '\uffff')

export function isSameDot(a: Dot, b: Dot): boolean {
  return a.count === b.count && a.writer === b.writer
}

/** Files with the same bytes are the same content, whatever their times and permissions. */
export function isSameContent(a: Item, b: Item): boolean {
  if (a.type === 'folder' || b.type === 'folder') return a.type === b.type
  return a.type === b.type && a.cid.equals(b.cid)
}

export function contentKey(item: Item): string {
  return item.type === 'folder' ? '' : `${item.cid} ${item.type}`
}

export function keyOfDot({ writer, count }: Dot): string {
  return `${writer}.${count}`
}

// Two writes have one dot only where a disk was set back without being noticed. Both contents count then.
function keyOfEntry({ dot, item }: Entry): string {
  return `${keyOfDot(dot)} ${contentKey(item)}`
}

function sorted(live: readonly Entry[]): Entry[] {
  return uniqueBy(live, keyOfEntry).sort(
    (a, b) => compareDots(a.dot, b.dot) || compareTexts(keyOfEntry(a), keyOfEntry(b)),
  )
}

function compareDots(a: Dot, b: Dot): number {
  return compareTexts(a.writer, b.writer) || a.count - b.count
}

export function compareTexts(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0
}

function uniqueBy<T>(items: readonly T[], keyOf: (item: T) => string): T[] {
  // Nearly always. A CID keeps the text that it was once asked for, and that takes several times as much as its bytes.
  if (items.length <= 1) return [...items]
  const seen = new Set<string>()
  return items.filter((item) => {
    const key = keyOf(item)
    return !seen.has(key) && seen.add(key)
  })
}

/** A machine's name as its writers start. Only letters and digits, because file names are made from it. */
export function writerPrefix(machine: string): string {
  return (
    machine
      .normalize('NFC')
      .replace(/[^\p{L}\d]+/gu, '-')
      .slice(0, 24)
      .replace(/\p{Cs}/u, '') || 'machine'
  )
}

/** The name of the machine that a writer is. */
export function machineOf({ writer }: Pick<Dot, 'writer'>): string {
  return writer.replace(/~[^~]*$/, '')
}

/** True for content that a disk found changed without an edit. It was never current. */
export function isSuspect(entry: Entry | Version): boolean {
  return 'by' in entry && entry.by !== undefined && isSameDot(entry.by, entry.dot)
}

/** What was there at a time: several, if there was a conflict. */
export function entriesAt({ live, past }: Row, atMs: number): (Entry | Version)[] {
  const ended = past.filter((version) => version.atMs <= atMs && version.untilMs > atMs)
  return [...live.filter((entry) => entry.atMs <= atMs), ...ended]
}
