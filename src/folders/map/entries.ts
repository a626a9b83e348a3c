// Operations on a row, which holds everything known about one name in one directory: the live entries, each with the
// dot (the writer and number) of its write, and the earlier versions. A version vector says how many writes of each
// writer a state has seen.
//
// Joining two rows needs no clock and no common ancestor. An entry stays live if both sides have it, or if the other
// side has not seen its dot; otherwise a machine that saw it has ended it, and it becomes a version. Joins converge in
// any order. Pure.
//
// Normally a dot identifies one write. A machine whose disk was rolled back can *reuse* a dot for other content, so
// joins compare the content too.
import { textOf } from '../../base/bytes.ts'
import type { Item } from '../types.ts'
import { neverHad } from './repeated-dots.ts'
import { thinned } from './thinning.ts'
import type { Dot, Entry, Form, Purged, Row, Vector, Version } from './types.ts'

/** The first revision of the stored format (`Form`) in which a purged dot can stand for a range of dots. */
const firstFormWithRanges = 2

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

/** One state's row, with that state's version vector. */
export interface Side {
  row: Row
  vector: Vector
}

/**
 * Joins two rows, except for the subdirectory (`below`), which the caller joins separately.
 *
 * Both sides must still have the versions that ended after `keptSinceMs`. That time is needed only to recognize a reused
 * dot from a side's history. With the default, no history counts as complete.
 */
export function joinRows(a: Side, b: Side, keptSinceMs = Number.POSITIVE_INFINITY): Omit<Row, 'below'> {
  if (isFirstWrite(b.row, a)) return b.row

  const live = sorted([
    ...a.row.live.filter((entry) => staysLive(entry, b, keptSinceMs)),
    ...b.row.live.filter((entry) => staysLive(entry, a, keptSinceMs)),
  ])
  const purged = withoutRedundant([...a.row.purged, ...b.row.purged])

  // Offer every live entry as a version with an unknown end. `keptVersions` drops those that stay live.
  const ended = [...a.row.live, ...b.row.live].map((entry) => ({ ...entry, untilMs: entry.atMs, by: undefined }))
  return { live, purged, past: keptVersions([...a.row.past, ...b.row.past, ...ended], { live, purged }) }
}

/** True if a live entry of one side stays live in the join with the other side. */
function staysLive(entry: Entry, { row, vector }: Side, keptSinceMs: number): boolean {
  if (!hasSeen(vector, entry.dot)) return true

  const isSameWrite = ({ dot, item }: Entry): boolean => isSameDot(dot, entry.dot) && isSameContent(item, entry.item)
  if (row.live.some(isSameWrite)) return true

  // The other side has other content under this dot, so the dot was reused. The entry stays unless it was ended there.
  const isDotReused = row.live.some(({ dot }) => isSameDot(dot, entry.dot))
  if (isDotReused) return !row.past.some(isSameWrite)

  // The other side has seen the dot but lacks the entry, so normally it has ended it. The exception is a reused dot:
  // if that side's history is complete and has no such write, it never had the entry.
  return neverHad(row, entry, keptSinceMs, isSameWrite)
}

/** The fast path for nearly all rows of a new folder: a single write, which the other, empty side has not seen. */
function isFirstWrite({ live, past, purged }: Row, { row, vector }: Side): boolean {
  const isSingleWrite = live.length === 1 && past.length === 0 && purged.length === 0
  return isSingleWrite && row === emptyRow && !hasSeen(vector, live[0]!.dot)
}

/** The row after some of its entries were ended by a write. */
export function endEntries(row: Row, isEnded: (entry: Entry) => boolean, by: Dot, nowMs: number): Row {
  const live = row.live.filter((entry) => !isEnded(entry))
  const ended = row.live.filter(isEnded).map((entry) => ({ ...entry, untilMs: Math.max(nowMs, entry.atMs), by }))
  return { ...row, live, past: keptVersions([...row.past, ...ended], { live, purged: row.purged }) }
}

export function addEntry(row: Row, entry: Entry): Row {
  return { ...row, live: sorted([...row.live, entry]) }
}

/** The row without its versions. Other machines drop those versions when they join this row. */
export function purge(row: Row, form: Form): Row {
  const all = [...row.purged, ...row.past.map(({ dot }) => dot)]
  const purged = withoutRedundant(all.map((dot) => widenedToRange(dot, row.live, form)))
  return { ...row, past: [], purged }
}

/** The row without the versions that `isGone` selects. They are recorded as purged, so no join brings them back. */
export function purgeSome(row: Row, isGone: (version: Version) => boolean, form: Form): Row {
  const staying = [...row.live, ...row.past.filter((version) => !isGone(version))]
  const going = row.past.filter(isGone).map(({ dot }) => widenedToRange(dot, staying, form))
  const purged = withoutRedundant([...row.purged, ...going])
  return { ...row, purged, past: keptVersions(row.past, { live: row.live, purged }) }
}

/**
 * Makes a purged dot cover all earlier dots of its writer too (a *range*), unless one of those must stay. A writer's
 * dots reach every machine in order, so this row has seen all the earlier ones.
 */
function widenedToRange(purged: Purged, staying: readonly Entry[], form: Form): Purged {
  if (form < firstFormWithRanges) return purged

  const isCovered = ({ dot }: Entry): boolean => dot.writer === purged.writer && dot.count <= purged.count
  return staying.some(isCovered) ? purged : { ...purged, andEarlier: true }
}

/** Sorts purged dots and drops those that a range in the list already covers. */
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
  for (const { writer, count, andEarlier } of purged) {
    if (andEarlier) ranges.set(writer, Math.max(count, ranges.get(writer) ?? 0))
  }
  return ranges
}

function isInRange(ranges: Vector, dot: Dot): boolean {
  return ranges.has(dot.writer) && hasSeen(ranges, dot)
}

/**
 * A state's `forgottenMs` is the time before which its versions have expired. This special value says that versions
 * were expired by a clock that proved wrong, so the real time is unknown.
 */
export const unknownForgottenMs = 1

/**
 * The row without the versions that ended before the cutoff `beforeMs`.
 *
 * `isKnown` tells whether the machine that chose the cutoff had seen the write that ended a version. If it had not, the
 * version has not had its retention period yet, so it is kept and counts as ended at the cutoff.
 */
export function forget(row: Row, beforeMs: number, isKnown: (by: Dot) => boolean = () => true): Row {
  if (row.past.every(({ untilMs }) => untilMs >= beforeMs)) return row

  const past: Version[] = []
  for (const version of row.past) {
    if (version.untilMs >= beforeMs) past.push(version)
    else if (version.by && !isKnown(version.by)) past.push({ ...version, untilMs: beforeMs })
  }
  return { ...row, past: past.sort(compareVersions) }
}

/** The versions to keep, newest first: deduplicated, thinned, and without purged or live ones. */
function keptVersions(all: readonly Version[], { live, purged }: Pick<Row, 'live' | 'purged'>): Version[] {
  const purgedKeys = new Set(purged.map(keyOfDot))
  const ranges = rangesOf(purged)
  const isPurged = ({ dot }: Entry): boolean => purgedKeys.has(keyOfDot(dot)) || isInRange(ranges, dot)
  const isLive = ({ dot, item }: Entry): boolean =>
    live.some((entry) => isSameDot(entry.dot, dot) && isSameContent(entry.item, item))

  const newestFirst = all.filter((version) => !isPurged(version) && !isLive(version)).sort(compareVersions)
  return thinned(uniqueBy(newestFirst, keyOfEntry), live)
}

function compareVersions(a: Version, b: Version): number {
  return b.untilMs - a.untilMs || compareDots(a.dot, b.dot) || compareTexts(endOf(a), endOf(b))
}

const afterAllKeys = '\uffff'

/**
 * The sort key of the write that ended a version. A join's placeholder has no such write, and sorts last, so that
 * deduplication keeps the real version. Both have the same end time if the ending machine's clock was behind.
 */
const endOf = ({ by }: Version) => (by ? keyOfDot(by) : afterAllKeys)

export function isSameDot(a: Dot, b: Dot): boolean {
  return a.count === b.count && a.writer === b.writer
}

export function isAmong(entries: readonly Entry[], { dot }: Entry): boolean {
  return entries.some((entry) => isSameDot(entry.dot, dot))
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

// Two writes share a dot only if a disk was rolled back unnoticed. The key includes the content, so that both are kept.
// It uses the bytes of the CID, because a CID keeps its string form in memory for as long as its node is cached.
function keyOfEntry({ dot, item }: Entry): string {
  const content = item.type === 'folder' ? '' : textOf(item.cid.bytes)
  return `${keyOfDot(dot)} ${item.type} ${content}`
}

function sorted(live: readonly Entry[]): Entry[] {
  return uniqueBy(live, keyOfEntry).sort(
    (a, b) => compareDots(a.dot, b.dot) || compareTexts(contentKey(a.item), contentKey(b.item)),
  )
}

function compareDots(a: Dot, b: Dot): number {
  return compareTexts(a.writer, b.writer) || a.count - b.count
}

export function compareTexts(a: string, b: string): number {
  if (a < b) return -1
  return a > b ? 1 : 0
}

function uniqueBy<T>(items: readonly T[], keyOf: (item: T) => string): T[] {
  if (items.length <= 1) return [...items]
  const seen = new Set<string>()
  return items.filter((item) => {
    const key = keyOf(item)
    if (seen.has(key)) return false
    seen.add(key)
    return true
  })
}

/**
 * The start of a machine's writer IDs: its name reduced to letters, digits and hyphens, since file names contain it.
 */
export function writerPrefix(machine: string): string {
  const safeName = machine.normalize('NFC').replace(/[^\p{L}\d]+/gu, '-')
  // The cut may leave half of a surrogate pair.
  const shortened = safeName.slice(0, 24).replace(/\p{Cs}/u, '')
  return shortened || 'machine'
}

/** The machine name in a writer ID, which is followed by `~` and a random suffix. */
export function machineOf({ writer }: Pick<Dot, 'writer'>): string {
  return writer.replace(/~[^~]*$/, '')
}

/**
 * True for content that a disk found changed without an edit. It was never current, so it is stored as a version that
 * its own write has ended (`by`).
 */
export function isSuspect(entry: Entry | Version): boolean {
  return 'by' in entry && entry.by !== undefined && isSameDot(entry.by, entry.dot)
}

/** The entries that were live at a time: several if there was a conflict. */
export function entriesAt({ live, past }: Row, atMs: number): (Entry | Version)[] {
  const ended = past.filter((version) => version.atMs <= atMs && version.untilMs > atMs)
  return [...live.filter((entry) => entry.atMs <= atMs), ...ended]
}
