// Finds the current paths of renamed directories, so that files that exist on only one machine can move with them.
import type { Nodes } from './nodes.ts'
import { rowsAt } from './paths.ts'
import { departureOf, destinationsOf } from './renames.ts'
import type { Directory, Row } from './types.ts'

/**
 * The present paths of directories, after their own renames and those of their ancestors. A directory that no longer
 * exists is left out, unless it or an ancestor was moved.
 */
export async function locateDirectories(
  nodes: Nodes,
  top: Directory | undefined,
  paths: readonly string[],
): Promise<Map<string, string>> {
  const rows = await rowsAt(nodes, top, withAncestors(paths))
  const departures = [...rows].flatMap(([path, row]) => {
    const last = isDirectory(row) ? undefined : row.past.find(({ item }) => item.type === 'folder')
    const departure = last && departureOf(row, last)
    return departure ? [{ path, ...departure }] : []
  })
  const moves = new Map<string, string>()
  for (const [{ path }, to] of await destinationsOf(nodes, top, departures))
    if (to.found.item.type === 'folder') moves.set(path, to.path)
  return new Map(
    paths.flatMap((path) => {
      const now = isDirectory(rows.get(path)) ? path : movedPath(path, (above) => moves.get(above))
      return now === undefined ? [] : [[path, now]]
    }),
  )
}

/** The old and present path of every directory that has been moved away from one of `paths`, as far as the history goes. */
export async function traceDirectories(
  nodes: Nodes,
  top: Directory | undefined,
  paths: readonly string[],
): Promise<{ from: string; to: string }[]> {
  const departures = [...(await rowsAt(nodes, top, new Set(paths)))].flatMap(([path, row]) =>
    row.past.flatMap((version) => {
      const departure = version.item.type === 'folder' && departureOf(row, version)
      return departure ? [{ path, ...departure }] : []
    }),
  )
  return Array.from(await destinationsOf(nodes, top, departures), ([from, to]) => ({ from: from.path, to: to.path }))
}

/** The path after the move of itself or its nearest moved ancestor; undefined if there is none. Pure. */
export function movedPath(path: string, targetOf: (path: string) => string | undefined): string | undefined {
  for (let end = path.length; end > 0; end = path.lastIndexOf('/', end - 1)) {
    const to = targetOf(path.slice(0, end))
    if (to !== undefined) return to + path.slice(end)
  }
  return undefined
}

export function withAncestors(paths: Iterable<string>): Set<string> {
  const all = new Set<string>()
  for (const path of paths)
    for (let end = path.length; end > 0 && !all.has(path.slice(0, end)); end = path.lastIndexOf('/', end - 1))
      all.add(path.slice(0, end))
  return all
}

function isDirectory(row: Row | undefined): boolean {
  return row !== undefined && (Boolean(row.below?.items) || row.live.some(({ item }) => item.type === 'folder'))
}
