// Under which names a directory's entries are shown: nearly always their own. Where several contents are at one name, a folder goes
// first, then the lowest CID, and the others stand beside it under names made from machine and time. Every machine that knows the same
// comes to the same names. Pure.

import { extname } from 'node:path'
import { sha256Text } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { Item } from '../types.ts'
import { compareTexts, contentKey, keyOfDot, machineOf } from './entries.ts'
import type { Directory, Entry, Row } from './types.ts'

/** What is shown under one name. */
export interface Shown {
  name: string
  /** The name by which the map knows it. */
  row: string
  item: Item
  /** The writes that put it there: several if they had the same content. None for a folder that is there for what is in it. */
  entries: readonly Entry[]
  below: Directory | undefined
  isCopy: boolean
}

type Rows = readonly (readonly [name: string, row: Row])[]

/** Everything in a directory, in the order of its rows. */
export function shownIn(rows: Rows): Shown[] {
  const shown: Shown[] = []
  const copies: Shown[] = []
  for (const row of rows) {
    const [first, ...others] = candidates(row)
    if (first) shown.push(first)
    copies.push(...others)
  }
  const taken = new Set(shown.map(({ name }) => name))
  giveNames(copies, (name) => taken.has(name), taken)
  return [...shown, ...copies]
}

/** What one name is shown as, where `isTaken` knows what the others are called. */
export function shownOf(row: readonly [name: string, row: Row], isTaken: (name: string) => boolean): Shown[] {
  const [first, ...copies] = candidates(row)
  const own = new Set<string>()
  giveNames(copies, (name) => own.has(name) || isTaken(name), own)
  return first ? [first, ...copies] : []
}

/** True if there is something at this name, and not only versions of it. */
export function isShown(row: Row | undefined): boolean {
  return row !== undefined && (row.live.length > 0 || (row.below?.items ?? 0) > 0)
}

function giveNames(copies: Shown[], isTaken: (name: string) => boolean, taken: Set<string>): void {
  for (const copy of copies) {
    copy.name = freeName(copy, isTaken)
    taken.add(copy.name)
  }
}

/** How many names of a directory are not shown as they are. */
export function oddIn(shown: readonly Shown[]): number {
  return shown.filter(({ name, row }) => name !== row).length
}

function candidates([name, row]: readonly [string, Row]): Shown[] {
  const [only, second] = row.live
  if (only && !second && only.item.type !== 'folder' && !row.below?.items)
    return [{ name, row: name, item: only.item, entries: row.live, below: undefined, isCopy: only.isCopy }]
  const byContent = Map.groupBy(row.live, ({ item }) => contentKey(item))
  const { below } = row
  if (below && below.items > 0 && !byContent.has('')) byContent.set('', [])
  // That of a folder is the empty text, and so the lowest.
  return [...byContent]
    .sort(([a], [b]) => compareTexts(a, b))
    .map(([key, entries], at) => {
      const latest = entries.reduce<Entry | undefined>(
        (best, entry) => (best && isLater(best, entry) ? best : entry),
        undefined,
      )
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

function isLater(a: Entry, b: Entry): boolean {
  return a.atMs !== b.atMs ? a.atMs > b.atMs : compareTexts(keyOfDot(a.dot), keyOfDot(b.dot)) > 0
}

/** `report (conflict of anna-laptop, 2026-12-17 14.05.09).txt` */
function freeName({ row, entries, item }: Shown, isTaken: (name: string) => boolean): string {
  const { dot, atMs } = entries.toSorted((a, b) => (isLater(a, b) ? -1 : 1))[0]!
  const machine = machineOf(dot)
  const time = new Date(Math.min(atMs, lastDateMs)).toISOString().slice(0, 19).replace('T', ' ').replaceAll(':', '.')
  const tail = `conflict of ${machine}, ${time}`
  const name = nameBeside(row, tail)
  if (!isTaken(name)) return name
  // The CID says which one it is, should there be several of one machine and time.
  const byContent = nameBeside(row, `${tail}, ${contentKey(item).slice(0, 59).slice(-12)}`)
  if (!isTaken(byContent)) return byContent
  // Long names may differ only in what is cut off.
  return nameBeside(row, `${tail}, ${sha256Text(`${row}/${contentKey(item)}`, 'hex').slice(0, 12)}`)
}

const lastDateMs = 8.64e15

/** Before the extension, and cut so that the whole is not too long for a name. */
export function nameBeside(name: string, tail: string): string {
  // What follows the last dot of `Dr. Who and …` may leave no room for anything else.
  const fits = Buffer.byteLength(` (${tail})${extname(name)}`) <= limits.nameBytesMax
  const extension = fits ? extname(name) : ''
  const end = `(${tail})${extension}`
  let stem = name.slice(0, name.length - extension.length)
  while (stem !== '' && Buffer.byteLength(`${stem} ${end}`) > limits.nameBytesMax)
    stem = [...stem].slice(0, -1).join('')
  return `${stem} ${end}`
}
