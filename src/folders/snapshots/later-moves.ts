// Finds where the files of a mass change have been moved since, so that its undo repairs them there. Renames that were part of the
// change, as by ransomware, are undone with it.
import { posix } from 'node:path'
import { isSameContent } from '../map/entries.ts'
import { movedPath, withAncestors } from '../map/moved-directories.ts'
import type { Nodes } from '../map/nodes.ts'
import { rowsAt, rowsWithin } from '../map/paths.ts'
import { departureOf, destinationsOf, lastOf } from '../map/renames.ts'
import type { Directory, Row, Version } from '../map/types.ts'
import { belongsTo, type Extent, type MassSnapshot } from './extent.ts'

/** A file of the snapshot that is no longer current at its path. */
export interface EndedFile {
  path: string
  row: Row
  version: Version
}

/** Maps old paths to present ones, for the `ended` files and for everything in the moved directories above them. */
export async function laterMoves(
  { nodes, top }: { nodes: Nodes; top: Directory | undefined },
  snapshot: MassSnapshot,
  extent: Extent,
  ended: readonly EndedFile[],
): Promise<Map<string, string>> {
  const departures = ended.flatMap(({ path, row, version }) => {
    const departure = departureOf(row, lastOf(row, version))
    return departure ? [{ path, version, ...departure }] : []
  })
  const files = [...(await destinationsOf(nodes, top, departures))]
  const keepsName = (from: string, to: string): boolean => posix.basename(from) === posix.basename(to)
  const onlyMoved = new Set(
    files
      .filter(([{ version, by }]) => version.by === by)
      .filter(([{ path, version }, to]) => keepsName(path, to.path) || isSameContent(version.item, to.found.item))
      .map(([{ version }]) => version),
  )
  const damagedMs = ended
    .filter(({ version }) => belongsTo(extent, version) && !onlyMoved.has(version))
    .reduce((latest, { version }) => Math.max(latest, version.untilMs), snapshot.atMs)
  const moves = new Map<string, string>()
  // A move counts as later work only if it came after the last damage. If it also changed the file's name, it must have
  // come more than `pauseMs` later: ransomware may give the files their new extension only after it has encrypted them
  // all.
  for (const [{ path, atMs }, to] of files)
    if (atMs > damagedMs + (keepsName(path, to.path) ? 0 : extent.pauseMs)) moves.set(path, to.path)
  const directories = await directoryMoves({ nodes, top }, ended, damagedMs)
  for (const from of directories.keys()) {
    if (movedPath(posix.dirname(from), (above) => directories.get(above)) !== undefined) continue
    for (const [end, { past }] of await rowsWithin(nodes, top, from))
      if (!moves.has(from + end) && past.some(({ untilMs }) => untilMs >= snapshot.atMs))
        moves.set(from + end, movedPath(from + end, (above) => directories.get(above))!)
  }
  return new Map(moves.entries().filter(([from, to]) => from !== to))
}

async function directoryMoves(
  { nodes, top }: { nodes: Nodes; top: Directory | undefined },
  ended: readonly EndedFile[],
  sinceMs: number,
): Promise<Map<string, string>> {
  const rows = await rowsAt(nodes, top, withAncestors(ended.map(({ path }) => posix.dirname(path))))
  const departures = [...rows].flatMap(([path, row]) => {
    const first = row.past.findLast(({ item, untilMs }) => item.type === 'folder' && untilMs > sinceMs)
    const departure = first && departureOf(row, lastOf(row, first))
    return departure ? [{ path, ...departure }] : []
  })
  const found = [...(await destinationsOf(nodes, top, departures))]
  return new Map(found.filter(([, to]) => to.found.item.type === 'folder').map(([{ path }, to]) => [path, to.path]))
}
