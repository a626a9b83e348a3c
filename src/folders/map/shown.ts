// Decides the names under which a directory's entries are shown, nearly always their own. If one name has several
// contents, a directory keeps the name, or else the lowest CID does. The others become conflict copies, named after
// their machine and time. Machines with the same rows compute the same names. Pure.
//
// A directory has one row for each name, with the current entries (`live`) and the contents of a subdirectory
// (`below`). An entry is the result of one write, and its `dot` identifies that write and the machine that made it.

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

type Rows = readonly NamedRow[]

/** The `contentKey` of every directory. It sorts before the keys of files. */
const directoryKey = ''
/** The usual length of a CID's text, with which a file's `contentKey` begins. */
const cidCharacters = 59
/** How much of a CID or a hash is added to the name of a conflict copy to make it unique. */
const suffixCharacters = 12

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
  renameCopies(copies, (name) => taken.has(name))
  return [...shown, ...copies]
}

/** The visible items of one row. `isTaken` reports the names that other rows use. */
export function shownOf(row: NamedRow, isTaken: (name: string) => boolean): Shown[] {
  const [first, ...copies] = candidatesOf(row)
  renameCopies(copies, isTaken)
  return first ? [first, ...copies] : []
}

/** True if the name currently exists, as opposed to having only earlier versions. */
export function isShown(row: Row | undefined): boolean {
  return row !== undefined && (row.live.length > 0 || (row.below?.items ?? 0) > 0)
}

/** Gives each copy a name that is neither taken nor given to an earlier copy. */
function renameCopies(copies: Shown[], isTaken: (name: string) => boolean): void {
  const given = new Set<string>()
  for (const copy of copies) {
    copy.name = freeName(copy, (name) => given.has(name) || isTaken(name))
    given.add(copy.name)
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
  if (below && below.items > 0 && !byContent.has(directoryKey)) byContent.set(directoryKey, [])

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
        below: key === directoryKey ? below : undefined,
        isCopy: at > 0 || latest?.isCopy === true,
      }
    })
}

const usualFolderMode = 0o755

function latestOf(entries: readonly Entry[]): Entry | undefined {
  let latest: Entry | undefined
  for (const entry of entries) {
    if (latest && isLater(latest, entry)) continue
    latest = entry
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

  // Part of the CID distinguishes copies with the same machine and time.
  const cidText = contentKey(item).slice(0, cidCharacters)
  const cidEnd = cidText.slice(-suffixCharacters)
  const byContent = nameWith(cidEnd)
  if (!isTaken(byContent)) return byContent

  // As a last resort, use a hash that covers the full name, since long names may differ only in their truncated part.
  const hash = sha256Text(`${row}/${contentKey(item)}`, 'hex')
  return nameWith(hash.slice(0, suffixCharacters))
}

/** True if the longest name that one of the row's conflict copies can get may be shortened. */
export function mayHaveShortenedCopy(row: NamedRow): boolean {
  // Pretend that every name is taken, so that each copy gets its last and longest choice.
  const withLongestNames = shownOf(row, () => true)
  return withLongestNames.some(({ name }) => mayBeShortened(name))
}
