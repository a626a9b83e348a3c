// Finds a file or directory again after any changes to its folder, for a right that was given for that one item.
//
// A *mark* remembers the write (the *dot*) that was current at the item's path. From there, the history in the map
// (renames.ts) leads through edits, renames and replacements to the present. So it does not matter on which machine a
// change was made, or whether this one was running. Nothing here changes the map or reads a clock.
//
// A deletion ends an item, however soon another takes its name: a move out of the folder looks the same. So does
// a rename of another file over it (newcomers.ts).
import { posix } from 'node:path'
import type { CID } from 'multiformats/cid'
import { limits } from '../../core/limits.ts'
import { cid, count, flag, map, maybe, type Shape, text } from '../../core/shapes.ts'
import type { Ignores } from '../ignore/left-out.ts'
import { isDiscarded, isIntoTrash, isOwnBackup, saveMs } from './discarded-paths.ts'
import { entriesAt, isSameContent, isSuspect, keyOfDot } from './entries.ts'
import { withAncestors } from './moved-directories.ts'
import { firstNewcomer } from './newcomers.ts'
import type { Nodes } from './nodes.ts'
import { rowsAt, rowsWithin, searchRows } from './paths.ts'
import { arrivalOf, type Departure, departureOf, lastOf, successorOf } from './renames.ts'
import { isShown } from './shown.ts'
import { mayBeThinned } from './thinning.ts'
import type { Directory, Entry, Row, Summary, Version } from './types.ts'

/** More steps than a row has versions. It only ends cycles, which a map from another machine may have. */
const stepsMax = 2_000

export interface ItemMark {
  isFolder: boolean
  /** Undefined for a directory that exists only through its contents, or not yet. */
  dot: string | undefined
  /** The last change of the item or its parents that the mark already accounts for. */
  sinceMs: number
  /** A file's content. */
  content: CID | undefined
  /** The item has been found missing for longer than `saveMs`. */
  isGone: boolean | undefined
}

export const itemMark: Shape<ItemMark> = map('item', {
  isFolder: flag,
  dot: maybe(text('dot', limits.refCharactersMax)),
  sinceMs: count('time'),
  content: maybe(cid('CID')),
  isGone: maybe(flag),
})

export interface MapView {
  nodes: Nodes
  top: Directory | undefined
  ignores: Ignores
  /** An item is also followed into a trash and to a backup name. */
  showsDiscarded?: true
}

/** For a missing item, `path` is its last one, and `sinceMs` the time when it left that, as far as it is known. */
export type Whereabouts = { isPresent: true; path: string } | { isPresent: false; path: string; sinceMs: number }

/** Marks what is at a path now. Undefined if nothing is. */
export async function markOf({ nodes, top }: MapView, path: string): Promise<ItemMark | undefined> {
  const shown = await nodes.shownAt(top, path.split('/'))
  if (!shown) return undefined

  // A conflict copy may have no row of its own, and then no history under its name.
  const entry = shown.row === shown.name ? shown.entries[0] : undefined
  const rows = await rowsAt(nodes, top, withAncestors([path]))
  const endTimes = [...rows.values()].map(({ past }) => past[0]?.untilMs ?? 0)

  return newMark(entry, { isFolder: shown.item.type === 'folder', sinceMs: Math.max(entry?.atMs ?? 0, ...endTimes) })
}

/** Marks what was at a path at an earlier time. Undefined if nothing was. */
export async function earlierMarkOf(view: MapView, path: string, atMs: number): Promise<ItemMark | undefined> {
  const rows = await rowsAt(view.nodes, view.top, [path])
  const row = rows.get(path)
  if (!row) return undefined

  const [entry] = entriesAt(row, atMs)
  if (entry) return newMark(entry, { isFolder: entry.item.type === 'folder', sinceMs: atMs })

  const hadContents = await hasContentsAt(view, path, atMs)
  return hadContents ? newMark(undefined, { isFolder: true, sinceMs: atMs }) : undefined
}

export function newMark(entry: Entry | undefined, facts: Pick<ItemMark, 'isFolder' | 'sinceMs'>): ItemMark {
  const content = entry?.item.type === 'file' ? entry.item.cid : undefined
  return { ...facts, dot: entry && keyOfDot(entry.dot), content, isGone: undefined }
}

/**
 * Where the item is that was marked at `path`. It is missing while it is in a trash, a backup or an ignored path.
 * `grantedMs` is when the right was given.
 */
export function whereaboutsOf(view: MapView, path: string, mark: ItemMark, grantedMs: number): Promise<Whereabouts> {
  return new ItemTrace(view, path, mark, grantedMs).run()
}

/** A point in the item's history. Without `entry`, only the path and the time are known. */
interface Step {
  path: string
  entry: Entry | Version | undefined
  sinceMs: number
}

class ItemTrace {
  readonly #view: MapView
  readonly #mark: ItemMark
  readonly #grantedMs: number
  /** The last path at which the item could be shown. */
  #lastPath: string
  /** The version with which the item has left `#lastPath`. */
  #lastVersion: Version | undefined

  constructor(view: MapView, path: string, mark: ItemMark, grantedMs: number) {
    this.#view = view
    this.#mark = mark
    this.#grantedMs = grantedMs
    this.#lastPath = path
  }

  async run(): Promise<Whereabouts> {
    let step = await this.#firstStep()

    for (let count = 0; count < stepsMax; count++) {
      step ??= await this.#restored()
      if (!step) break

      const { path } = step
      if (!this.#isOutOfBounds(path)) this.#lastPath = path

      const next = await this.#stepAfter(step)
      const isPresent = next === 'stays' && path === this.#lastPath && !(await this.#hasLostParent(step))
      if (isPresent) return { isPresent, path }
      step = next === 'stays' ? undefined : next
    }

    return { isPresent: false, path: this.#lastPath, sinceMs: this.#lastVersion?.untilMs ?? this.#mark.sinceMs }
  }

  async #firstStep(): Promise<Step | undefined> {
    const { dot, sinceMs, isGone } = this.#mark
    const path = this.#lastPath
    if (dot === undefined) return isGone ? undefined : { path, entry: undefined, sinceMs }

    const row = await this.#row(path)
    const entry = entriesIn(row).find((candidate) => keyOfDot(candidate.dot) === dot)
    return entry ? { path, entry, sinceMs } : await this.#acrossGap(path, sinceMs)
  }

  /** Undefined if the item's history ends here. */
  async #stepAfter({ path, entry, sinceMs }: Step): Promise<Step | 'stays' | undefined> {
    const row = await this.#row(path)
    const first = entry ?? row?.past.findLast((version) => version.untilMs > sinceMs && this.#hasItemsType(version))

    if (!row || !first) {
      const carried = await this.#withMovedParent(path, sinceMs)
      if (carried) return carried

      const shown = await this.#view.nodes.shownAt(this.#view.top, path.split('/'))
      return shown && this.#hasItemsType(shown) ? 'stays' : undefined
    }

    const last = lastOf(row, first)
    const overwritten = await this.#overwrittenBetween(path, row, first, last)
    if (overwritten) {
      if (path === this.#lastPath) this.#lastVersion = overwritten
      return undefined
    }

    if (!this.#hasItemsType(last)) return undefined
    if (!('untilMs' in last)) return 'stays'

    if (path === this.#lastPath) this.#lastVersion = last
    return await this.#afterDeparture(path, row, last)
  }

  /** The version over which another file was renamed, if one of the edits from `first` to `last` was such a rename. */
  async #overwrittenBetween(path: string, row: Row, first: Entry, last: Entry): Promise<Version | undefined> {
    const versionBefore = new Map<Entry, Version>()
    let entry: Entry | Version = first

    while (entry !== last && isVersion(entry)) {
      const next = successorOf(row, entry)
      if (!next || versionBefore.has(next)) break
      versionBefore.set(next, entry)
      entry = next
    }

    const newcomer = await this.#firstNewcomer(path, [...versionBefore.keys()])
    return newcomer && versionBefore.get(newcomer)
  }

  /** A directory may be replaced by one that was prepared under any name. */
  async #firstNewcomer(path: string, entries: readonly Entry[]): Promise<Entry | undefined> {
    return this.#mark.isFolder ? undefined : await firstNewcomer(this.#view, path, entries, this.#grantedMs)
  }

  async #afterDeparture(path: string, row: Row, last: Version): Promise<Step | 'stays' | undefined> {
    const { nodes, top } = this.#view
    const departure = departureOf(row, last)
    const arrival = departure && (await arrivalOf(nodes, top, { path, ...departure }))
    const renamed = arrival && { path: arrival.path, entry: arrival.found, sinceMs: last.untilMs }

    // In a trash or a backup, only another rename continues the item.
    if (path !== this.#lastPath) return renamed

    // An editor may rename the old file to a backup name before it writes the new one.
    if (renamed) return (await this.#replacementOf(path, last, renamed.path)) ?? renamed

    if (!departure || mayBeThinned(row.past, last.untilMs)) return await this.#acrossGap(path, last.untilMs)

    // The item was deleted. That is part of a save only if its directory was given a backup name.
    const carried = await this.#withMovedParent(path, last.untilMs - 1, last.untilMs + saveMs)
    if (carried && this.#isBackup(carried.path)) return await this.#replacementOf(path, last, carried.path)

    // An edit that the deleting machine had not seen keeps the file.
    const { by } = departure
    const isConcurrent = ({ dot, atMs }: Entry): boolean =>
      atMs < last.untilMs && (dot.writer !== by.writer || dot.count < by.count)
    const entry = this.#laterEntries(row, last.untilMs).find(isConcurrent)
    return entry && { path, entry, sinceMs: last.untilMs }
  }

  /** True if a directory above the item was deleted. What has its path now is then in another directory. */
  async #hasLostParent({ path, sinceMs }: Step): Promise<boolean> {
    const { nodes, top } = this.#view

    for (const departure of await this.#parentDepartures(path, sinceMs)) {
      if (!(await arrivalOf(nodes, top, departure))) return true
    }
    return false
  }

  /** The item that took a path right after `last` had moved to `backup`, if that was a save. */
  async #replacementOf(path: string, last: Version, backup: string): Promise<Step | undefined> {
    if (!this.#isBackup(backup) || !isOwnBackup(path, backup)) return undefined

    const row = await this.#row(path)
    const latestMs = last.untilMs + saveMs

    const entry = this.#laterEntries(row, last.untilMs).find(({ atMs }) => atMs <= latestMs)
    const hasLeftWithParent = posix.basename(backup) === posix.basename(path)
    if (entry && !hasLeftWithParent && (await this.#firstNewcomer(path, [entry]))) return undefined
    if (entry) return { path, entry, sinceMs: last.untilMs }

    const isImplied = this.#mark.isFolder && isShown(row) && (await hasContentsAt(this.#view, path, latestMs))
    return isImplied ? { path, entry: undefined, sinceMs: last.untilMs } : undefined
  }

  /** The item's path after the first rename of one of its parents within a period. */
  async #withMovedParent(path: string, afterMs: number, untilMs = Infinity): Promise<Step | undefined> {
    const { nodes, top } = this.#view

    for (const departure of await this.#parentDepartures(path, afterMs, untilMs)) {
      const arrival = await arrivalOf(nodes, top, departure)
      const rest = path.slice(departure.path.length)
      if (arrival) return { path: arrival.path + rest, entry: undefined, sinceMs: departure.atMs }
    }
    return undefined
  }

  /** The renames and deletions of a path's parents within a period, the earliest first. */
  async #parentDepartures(path: string, afterMs: number, untilMs = Infinity): Promise<Departure[]> {
    const { nodes, top } = this.#view
    const parents = withAncestors([path])
    parents.delete(path)

    const departures = []
    for (const [parent, row] of await rowsAt(nodes, top, parents)) {
      const ended = row.past.filter((version) => version.untilMs > afterMs && version.untilMs <= untilMs)
      for (const version of ended) {
        const departure = version.item.type === 'folder' && departureOf(row, version)
        if (departure) departures.push({ path: parent, ...departure })
      }
    }

    // Of parents that were renamed together, the nearest one counts.
    return departures.sort((a, b) => a.atMs - b.atMs || b.path.length - a.path.length)
  }

  /**
   * Continues where versions have expired, or were purged or thinned. A directory's entry hardly changes unless it
   * leaves. A file was probably edited, unless its content has turned up under another name.
   */
  async #acrossGap(path: string, sinceMs: number): Promise<Step | undefined> {
    if (this.#mark.isFolder || this.#mark.isGone) return undefined

    const [entry] = this.#laterEntries(await this.#row(path), sinceMs)
    if (!entry || (await this.#isContentElsewhere(path))) return undefined
    if (await this.#firstNewcomer(path, [entry])) return undefined
    return { path, entry, sinceMs }
  }

  async #isContentElsewhere(path: string): Promise<boolean> {
    const { content, sinceMs } = this.#mark
    const isRecent = ({ latestMs }: Summary): boolean => latestMs >= sinceMs
    const isNewCopy = ({ item, atMs }: Entry): boolean =>
      item.type === 'file' && item.sizeBytes > 0 && item.cid.equals(content) && atMs > sinceMs

    for await (const [otherPath, row] of searchRows(this.#view.nodes, this.#view.top, isRecent, path)) {
      if (otherPath !== path && !this.#isBackup(otherPath) && entriesIn(row).some(isNewCopy)) return true
    }
    return false
  }

  /** The item at the last path, if it was restored from the versions: it then has nothing but its earlier content. */
  async #restored(): Promise<Step | undefined> {
    const path = this.#lastPath
    const last = this.#lastVersion
    if (!last) return undefined

    const later = this.#laterEntries(await this.#row(path), last.untilMs)
    if (last.item.type !== 'folder') {
      const hasContent = last.item.sizeBytes > 0
      const entry = later.find(({ item }) => hasContent && isSameContent(item, last.item))
      return entry && { path, entry, sinceMs: last.untilMs }
    }

    const entry = later.find((candidate) => !('untilMs' in candidate))
    if (!entry) return undefined

    const rows = await rowsWithin(this.#view.nodes, this.#view.top, path)
    const files = [...rows.values()].filter(({ live }) => live.some(({ item }) => item.type !== 'folder'))
    const wasThere = ({ live, past }: Row): boolean =>
      past.some(({ item, atMs }) => atMs <= last.untilMs && isSameContent(item, live[0]!.item))
    return files.length > 0 && files.every(wasThere) ? { path, entry, sinceMs: last.untilMs } : undefined
  }

  /** The entries of the item's type that were current at some time after `afterMs`, the oldest first. */
  #laterEntries(row: Row | undefined, afterMs: number): (Entry | Version)[] {
    const isLater = (entry: Entry | Version): boolean => !('untilMs' in entry) || entry.untilMs > afterMs
    const later = entriesIn(row).filter((entry) => isLater(entry) && this.#hasItemsType(entry) && !isSuspect(entry))
    return later.sort((a, b) => a.atMs - b.atMs)
  }

  #hasItemsType({ item }: Pick<Entry, 'item'>): boolean {
    return item.type === (this.#mark.isFolder ? 'folder' : 'file')
  }

  #isOutOfBounds(path: string): boolean {
    if (path === this.#lastPath) return false
    return this.#isTrash(path) || this.#isBackup(path) || this.#view.ignores(path, this.#mark.isFolder)
  }

  #isTrash(path: string): boolean {
    const end = this.#mark.isFolder ? '/' : ''
    return !this.#view.showsDiscarded && isIntoTrash(this.#lastPath + end, path + end)
  }

  #isBackup(path: string): boolean {
    return !this.#view.showsDiscarded && !this.#isTrash(path) && isDiscarded(this.#lastPath, path)
  }

  async #row(path: string): Promise<Row | undefined> {
    const rows = await rowsAt(this.#view.nodes, this.#view.top, [path])
    return rows.get(path)
  }
}

/**
 * True if a directory that exists only through its contents has been empty since a time. Its deletion leaves no other
 * trace in the map.
 */
export async function wasEmptied({ nodes, top }: MapView, path: string, sinceMs: number): Promise<boolean> {
  const rows = await rowsWithin(nodes, top, path)
  const entries = [...rows].flatMap(([suffix, row]) => (suffix === '' ? [] : entriesIn(row)))

  let filledUntilMs = sinceMs
  for (const entry of entries.sort((a, b) => a.atMs - b.atMs)) {
    if (entry.atMs > filledUntilMs) return filledUntilMs > sinceMs
    filledUntilMs = Math.max(filledUntilMs, 'untilMs' in entry ? entry.untilMs : Infinity)
  }
  return false
}

function isVersion(entry: Entry): entry is Version {
  return 'untilMs' in entry
}

function entriesIn(row: Row | undefined): (Entry | Version)[] {
  return row ? [...row.live, ...row.past] : []
}

async function hasContentsAt({ nodes, top }: MapView, path: string, atMs: number): Promise<boolean> {
  const rows = await rowsWithin(nodes, top, path)
  return rows.entries().some(([suffix, row]) => suffix !== '' && entriesAt(row, atMs).length > 0)
}
