// Decides the names under which a directory's entries are shown, nearly always their own. If one name has several
// contents, a directory keeps the name, or else the lowest CID does. The others become conflict copies, named after
// their machine and time. Machines with the same rows compute the same names. Pure.
//
// A directory has one row for each name, with the current entries (`live`) and the contents of a subdirectory
// (`below`).

import { sha256Text } from '../../core/block.ts'
import type { Item } from '../types.ts'
import { conflictName, mayBeShortened } from './conflict-names.ts'
import { compareTexts, contentKey, isSameContent, keyOfDot, machineOf } from './entries.ts'
import type { Directory, Entry, NamedRow, Row } from './types.ts'

/** An item as users see it in a directory. */
export interface Shown {
  name: string
  /** The name of its row in the map. It differs from `name` for a conflict copy without a row of its own. */
  row: string
  item: Item
  /**
   * The item's writes: several if they had the same content, none for a directory that exists only through its
   * contents.
   */
  entries: readonly Entry[]
  below: Directory | undefined
  isCopy: boolean
}

type Rows = readonly (readonly [name: string, row: Row])[]

/** The visible items of a directory in the order of its rows, followed by the conflict copies that have no row. */
export function shownIn(rows: Rows): Shown[] {
  const shown: Shown[] = []
  const copies: Shown[] = []
  for (const row of rows) {
    const [first, ...others] = candidatesOf(row)
    if (first) shown.push(first)
    copies.push(...others)
  }

  const taken = new Set(shown.map(({ name }) => name))
  giveNames(copies, (name) => taken.has(name), taken)
  return [...shown, ...copies]
}

/** The visible items of one row. `isTaken` reports the names that other rows use. */
export function shownOf(row: readonly [name: string, row: Row], isTaken: (name: string) => boolean): Shown[] {
  const [first, ...copies] = candidatesOf(row)
  const own = new Set<string>()
  giveNames(copies, (name) => own.has(name) || isTaken(name), own)
  return first ? [first, ...copies] : []
}

/** True if the name currently exists, as opposed to having only earlier versions. */
export function isShown(row: Row | undefined): boolean {
  return row !== undefined && (row.live.length > 0 || (row.below?.items ?? 0) > 0)
}

/** Renames each copy to a free name, and adds that name to `taken`. */
function giveNames(copies: Shown[], isTaken: (name: string) => boolean, taken: Set<string>): void {
  for (const copy of copies) {
    copy.name = freeName(copy, isTaken)
    taken.add(copy.name)
  }
}

/** True if the row is shown under more than one name. */
export function hasConflict({ live, below }: Row): boolean {
  const first = live[0]?.item
  if (!first) return false
  if (below?.items && first.type !== 'folder') return true
  return live.length > 1 && live.some(({ item }) => !isSameContent(item, first))
}

/** The distinct contents of a row, all still under the row's name. The first one keeps that name. */
export function candidatesOf([name, row]: NamedRow): Shown[] {
  const [only, second] = row.live
  const isSingleFile = only !== undefined && !second && only.item.type !== 'folder'
  if (isSingleFile && !row.below?.items)
    return [{ name, row: name, item: only.item, entries: row.live, below: undefined, isCopy: only.isCopy }]

  const byContent = Map.groupBy(row.live, ({ item }) => contentKey(item))
  const { below } = row
  // A directory with contents exists even without an entry of its own.
  if (below && below.items > 0 && !byContent.has('')) byContent.set('', [])

  // A directory's key is the empty string, so it sorts first.
  return [...byContent]
    .sort(([a], [b]) => compareTexts(a, b))
    .map(([key, entries], at) => {
      const latest = latestOf(entries)
      const item: Item = latest?.item ?? { type: 'folder', mode: usualFolderMode }
      return {
        name,
        row: name,
        item,
        entries,
        below: key === '' ? below : undefined,
        isCopy: at > 0 || latest?.isCopy === true,
      }
    })
}

const usualFolderMode = 0o755

function latestOf(entries: readonly Entry[]): Entry | undefined {
  let latest: Entry | undefined
  for (const entry of entries) {
    if (!latest || !isLater(latest, entry)) latest = entry
  }
  return latest
}

function isLater(a: Entry, b: Entry): boolean {
  return a.atMs !== b.atMs ? a.atMs > b.atMs : compareTexts(keyOfDot(a.dot), keyOfDot(b.dot)) > 0
}

/** The first of three possible names for a conflict copy that is not taken. */
function freeName({ row, entries, item }: Shown, isTaken: (name: string) => boolean): string {
  const { dot, atMs } = entries.toSorted((a, b) => (isLater(a, b) ? -1 : 1))[0]!
  const nameWith = (more?: string): string => conflictName(row, machineOf(dot), atMs, more)
  const name = nameWith()
  if (!isTaken(name)) return name

  // Part of the CID distinguishes copies with the same machine and time. A CID's text usually has 59 characters.
  const cidEnd = contentKey(item).slice(0, 59).slice(-12)
  const byContent = nameWith(cidEnd)
  if (!isTaken(byContent)) return byContent

  // As a last resort, use a hash that covers the full name, since long names may differ only in their truncated part.
  return nameWith(sha256Text(`${row}/${contentKey(item)}`, 'hex').slice(0, 12))
}

/** True if the longest name that one of the row's conflict copies can get may be shortened. */
export function mayHaveShortenedCopy(row: NamedRow): boolean {
  return shownOf(row, () => true).some(({ name }) => mayBeShortened(name))
}
