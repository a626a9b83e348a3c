// Finds the present paths of moved directories, so that files that exist on only one machine can move with them.
// Suppose that `a` was renamed to `b`. Which function finds `b` depends on what the caller knows:
// - `locateDirectories`: only the path `a`, where no directory is now. It also finds `b/sub` for `a/sub`.
// - `locateDeparted`: the path and the tag of the directory that was there.
// - `locateReplaced`: the path and the tag, and a new directory has taken the name `a`.
// - `traceDirectories`: only the path, and it wants every directory that has ever left it.
// Each first collects departures from the rows of the old paths, and then follows them.
//
// A folder has one row for each name, with its current entries (`live`) and its earlier versions (`past`, the newest
// first). A *dot* is the ID of one write, and a *tag* identifies a version by its dots. A `Departure` is the rename or
// deletion that took a version from its path, and `destinationsOf` finds where that version is now.
import type { TaggedPath } from '../types.ts'
import { isDiscarded } from './discarded-paths.ts'
import { keyOfDot } from './entries.ts'
import type { Nodes } from './nodes.ts'
import { rowsAt } from './paths.ts'
import { type Departure, departureOf, destinationsOf, lastOf } from './renames.ts'
import { parseTag } from './tags.ts'
import type { Directory, Entry, Row } from './types.ts'

/**
 * The present paths of directories, by the given paths. A path that still has a directory maps to itself. Any other
 * follows its own move or that of its nearest moved ancestor, and is left out if there is none. If several directories
 * have left the same path, the last one is followed.
 */
export async function locateDirectories(
  nodes: Nodes,
  top: Directory | undefined,
  paths: readonly string[],
): Promise<Map<string, string>> {
  const rows = await rowsAt(nodes, top, withAncestors(paths))

  const departures: Departure[] = []
  for (const [path, row] of rows) {
    if (isDirectory(row)) continue

    const lastVersion = row.past.find(isFolderEntry)
    const departure = lastVersion && departureOf(row, lastVersion)
    if (departure) departures.push({ path, ...departure })
  }
  const moves = await directoryDestinations(nodes, top, departures)

  const presentPaths = new Map<string, string>()
  for (const path of paths) {
    const place = isDirectory(rows.get(path)) ? path : movedPath(path, (oldPath) => moves.get(oldPath))
    if (place !== undefined) presentPaths.set(path, place)
  }
  return presentPaths
}

/** The present paths of departed directories, by their old ones. Tags tell apart several that have left one path. */
export async function locateDeparted(
  nodes: Nodes,
  top: Directory | undefined,
  directories: readonly TaggedPath[],
): Promise<Map<string, string>> {
  const rows = await rowsAt(nodes, top, new Set(directories.map(({ path }) => path)))

  const departures: Departure[] = []
  for (const { path, tag } of directories) {
    const row = rows.get(path)
    if (!row) continue

    const version = row.past.find(({ dot }) => parseTag(tag).dots.has(keyOfDot(dot)))
    const departure = version && departureAfterEdits(row, version)
    if (departure) departures.push({ path, ...departure })
  }

  return await directoryDestinations(nodes, top, departures)
}

/** The old and present path of every directory that has been moved away from one of `paths`, as far as history goes. */
export async function traceDirectories(
  nodes: Nodes,
  top: Directory | undefined,
  paths: readonly string[],
): Promise<{ from: string; to: string }[]> {
  const departures: Departure[] = []
  for (const [path, row] of await rowsAt(nodes, top, new Set(paths))) {
    for (const version of row.past.filter(isFolderEntry)) {
      const departure = departureOf(row, version)
      if (departure) departures.push({ path, ...departure })
    }
  }

  const destinations = await destinationsOf(nodes, top, departures)
  return Array.from(destinations, ([from, to]) => ({ from: from.path, to: to.path }))
}

/** The present paths of the departures that have ended as directories, by their old paths. */
export async function directoryDestinations(
  nodes: Nodes,
  top: Directory | undefined,
  departures: readonly Departure[],
): Promise<Map<string, string>> {
  const moves = new Map<string, string>()

  for (const [from, { path, found: movedEntry }] of await destinationsOf(nodes, top, departures)) {
    if (isFolderEntry(movedEntry)) moves.set(from.path, path)
  }
  return moves
}

/** The present paths of those `directories` that have been moved and replaced, by their old ones. */
export async function locateReplaced(
  nodes: Nodes,
  top: Directory | undefined,
  directories: readonly TaggedPath[],
): Promise<Map<string, string>> {
  const departures = await departuresOfReplaced(nodes, top, directories)
  const targets = await targetsOfReplaced(nodes, top, departures)

  const presentPaths = new Map<string, string>()
  for (const [departure, presentPath] of targets) presentPaths.set(departure.path, presentPath)
  return presentPaths
}

/** Step 1 of `locateReplaced`, for one directory: its rename or deletion, if another directory has its path now. */
export function departureOfReplaced(
  path: string,
  row: Row | undefined,
  dots: ReadonlySet<string>,
): Departure | undefined {
  const isThatDirectory = (entry: Entry): boolean => isFolderEntry(entry) && dots.has(keyOfDot(entry.dot))
  if (!row) return undefined

  const isReplaced = row.live.some(isFolderEntry) && !row.live.some(isThatDirectory)
  if (!isReplaced) return undefined

  const version = row.past.find(isThatDirectory)
  const departure = version && departureAfterEdits(row, version)
  return departure && { path, ...departure }
}

/** Step 1 of `locateReplaced`, for several directories. Those that have not been replaced are left out. */
export async function departuresOfReplaced(
  nodes: Nodes,
  top: Directory | undefined,
  directories: readonly TaggedPath[],
): Promise<Departure[]> {
  const rows = await rowsAt(nodes, top, new Set(directories.map(({ path }) => path)))

  return directories.flatMap(({ path, tag }) => departureOfReplaced(path, rows.get(path), parseTag(tag).dots) ?? [])
}

/**
 * Step 2 of `locateReplaced`: the present path for each departure. A directory that was moved to the trash or to a
 * backup name is left out, since files that were added to it then belong in its replacement.
 */
export async function targetsOfReplaced<T extends Departure>(
  nodes: Nodes,
  top: Directory | undefined,
  departures: readonly T[],
): Promise<Map<T, string>> {
  const targets = new Map<T, string>()

  for (const [from, { path, found: movedEntry }] of await destinationsOf(nodes, top, departures)) {
    const hasMoved = isFolderEntry(movedEntry) && path !== from.path
    if (hasMoved && !isDiscarded(from.path, path)) targets.set(from, path)
  }
  return targets
}

/** The path after the move of itself or its nearest moved ancestor; undefined if there is none. Pure. */
export function movedPath(path: string, targetOf: (path: string) => string | undefined): string | undefined {
  for (let end = path.length; end > 0; end = path.lastIndexOf('/', end - 1)) {
    const to = targetOf(path.slice(0, end))
    if (to !== undefined) return to + path.slice(end)
  }
  return undefined
}

/** The paths and all their ancestors, without the root. */
export function withAncestors(paths: Iterable<string>): Set<string> {
  const all = new Set<string>()

  for (const path of paths) {
    for (let end = path.length; end > 0; end = path.lastIndexOf('/', end - 1)) {
      const ancestor = path.slice(0, end)
      if (all.has(ancestor)) break
      all.add(ancestor)
    }
  }
  return all
}

/** A tag may name a version that was edited afterwards. This skips such edits to find the rename or deletion. */
function departureAfterEdits(row: Row, version: Entry): Omit<Departure, 'path'> | undefined {
  const lastEdit = lastOf(row, version)
  return departureOf(row, lastEdit)
}

function isFolderEntry({ item }: Entry): boolean {
  return item.type === 'folder'
}

/** True if a row has a directory, or contents that imply one. */
function isDirectory(row: Row | undefined): boolean {
  return row !== undefined && (Boolean(row.below?.items) || row.live.some(isFolderEntry))
}
