// Finds where the files of a mass change (a mass deletion or rewrite) have been moved since, so that its undo repairs
// them there. Renames that were part of the change, as by ransomware, are undone with it. A *departure* is an entry
// that has left its path, and its *destination* is where it turned up. The *extent* of a mass change says when it
// ended, and how long a pause ends it. A *row* holds the current and past versions of one path.
import { posix } from 'node:path'
import { isSameContent } from '../map/entries.ts'
import { directoryDestinations, movedPath, withAncestors } from '../map/moved-directories.ts'
import type { Nodes } from '../map/nodes.ts'
import { rowsAt, rowsWithin } from '../map/paths.ts'
import { type Departure, departureOf, destinationsOf, type Located, lastOf } from '../map/renames.ts'
import type { Directory, Entry, Row, Version } from '../map/types.ts'
import { belongsTo, type Extent, type MassSnapshot } from './extent.ts'

/** A file of the snapshot that is no longer current at its path. */
export interface EndedFile {
  path: string
  row: Row
  version: Version
}

interface DepartedFile extends Departure {
  version: Version
}

const keepsName = (from: string, to: string): boolean => posix.basename(from) === posix.basename(to)

/** Maps old paths to present ones, for the `ended` files and for everything in the moved directories above them. */
export async function laterMoves(
  { nodes, top }: { nodes: Nodes; top: Directory | undefined },
  snapshot: MassSnapshot,
  extent: Extent,
  ended: readonly EndedFile[],
): Promise<Map<string, string>> {
  const destinations = await destinationsOf(nodes, top, departuresOf(ended))
  const undamaged = onlyMoved(destinations)
  const lastDamageMs = lastDamageMsOf(snapshot, extent, ended, undamaged)
  const moves = fileMovesAfter(lastDamageMs, destinations, extent)

  // Then add everything below the moved directories, starting from the outermost ones.
  const directories = await directoryMoves({ nodes, top }, ended, lastDamageMs)
  const presentPathOf = (path: string): string | undefined => movedPath(path, (above) => directories.get(above))
  const isOutermost = (directory: string): boolean => presentPathOf(posix.dirname(directory)) === undefined
  for (const directory of directories.keys().filter(isOutermost)) {
    for (const [subpath, { past }] of await rowsWithin(nodes, top, directory)) {
      const path = directory + subpath
      const hasChangedSinceSnapshot = past.some(({ untilMs }) => untilMs >= snapshot.atMs)
      if (hasChangedSinceSnapshot && !moves.has(path)) moves.set(path, presentPathOf(path)!)
    }
  }

  return new Map(moves.entries().filter(([from, to]) => from !== to))
}

/**
 * The moves of files that count as later work, by old path. A move must have come after the last damage. If it also
 * changed the file's name, it must have come more than `pauseMs` later: ransomware may give the files their new
 * extension only after it has encrypted them all.
 */
function fileMovesAfter(
  lastDamageMs: number,
  destinations: ReadonlyMap<DepartedFile, Located<Entry>>,
  extent: Extent,
): Map<string, string> {
  const moves = new Map<string, string>()
  for (const [{ path, atMs }, to] of destinations) {
    const pauseMs = keepsName(path, to.path) ? 0 : extent.pauseMs
    if (atMs > lastDamageMs + pauseMs) moves.set(path, to.path)
  }
  return moves
}

/** Follows a version through its later edits to the deletion or rename that took it from its path, if there was one. */
function departureAfterEdits(row: Row, version: Version): ReturnType<typeof departureOf> {
  return departureOf(row, lastOf(row, version))
}

function departuresOf(ended: readonly EndedFile[]): DepartedFile[] {
  const departures: DepartedFile[] = []
  for (const { path, row, version } of ended) {
    const departure = departureAfterEdits(row, version)
    if (departure) departures.push({ path, version, ...departure })
  }
  return departures
}

/** When the mass change last deleted or rewrote a file. The `undamaged` versions were only moved, and do not count. */
function lastDamageMsOf(
  snapshot: MassSnapshot,
  extent: Extent,
  ended: readonly EndedFile[],
  undamaged: ReadonlySet<Version>,
): number {
  let lastMs = snapshot.atMs
  for (const { version } of ended) {
    if (belongsTo(extent, version) && !undamaged.has(version)) lastMs = Math.max(lastMs, version.untilMs)
  }
  return lastMs
}

/** The versions that were ended by a move which kept their name or their content. */
function onlyMoved(destinations: ReadonlyMap<DepartedFile, Located<Entry>>): Set<Version> {
  const versions = new Set<Version>()

  for (const [{ path, version, by: move }, to] of destinations) {
    // `version.by` is the write that ended the version. If that is not the move, the file was edited before it moved.
    const wasEditedFirst = version.by !== move
    if (wasEditedFirst) continue

    if (keepsName(path, to.path) || isSameContent(version.item, to.found.item)) versions.add(version)
  }
  return versions
}

/** The present paths of the directories above the `ended` files that were moved after `sinceMs`. */
async function directoryMoves(
  { nodes, top }: { nodes: Nodes; top: Directory | undefined },
  ended: readonly EndedFile[],
  sinceMs: number,
): Promise<Map<string, string>> {
  const rows = await rowsAt(nodes, top, withAncestors(ended.map(({ path }) => posix.dirname(path))))

  const departures: Departure[] = []
  for (const [path, row] of rows) {
    // `past` has the most recent version first, so this finds the directory that was the first to end after `sinceMs`.
    const earliest = row.past.findLast(({ item, untilMs }) => item.type === 'folder' && untilMs > sinceMs)
    const departure = earliest && departureAfterEdits(row, earliest)
    if (departure) departures.push({ path, ...departure })
  }

  return await directoryDestinations(nodes, top, departures)
}
