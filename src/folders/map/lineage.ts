// The history of a file or directory under the names that it had before. It follows the links of renames.ts backwards,
// for as long as the versions that carry them are kept. Nothing here changes the map.
//
// The map has one row for each name, with its current entries (`live`) and its earlier versions (`past`). Each has a
// *dot*, the unique ID of the write that created it, and was current from `atMs` until `untilMs`.
import { type Change, changesOf } from './changes.ts'
import { entriesAt, keyOfDot } from './entries.ts'
import { mapLimits } from './limits.ts'
import type { Nodes } from './nodes.ts'
import { rowsAt } from './paths.ts'
import { originsOf } from './renames.ts'
import type { Directory, Entry, Row, Version } from './types.ts'

/** A period that a file or directory spent at one path, with the row as it was until the rename. */
export interface Stay {
  path: string
  row: Row
  untilMs: number
  /** The path from which each entry was renamed, by the entry's `keyOfDot`. */
  renamedFrom: ReadonlyMap<string, string>
}

/**
 * The stays of a file or directory, latest first: at `path` if that has a row, then under its earlier names. Only
 * renames after `sinceMs` are followed.
 */
export async function lineageOf(nodes: Nodes, top: Directory | undefined, path: string, sinceMs = -1): Promise<Stay[]> {
  const rows = await rowsAt(nodes, top, [path])
  const row = rows.get(path)
  if (!row) return await underFormerParent(nodes, top, path, sinceMs)

  const stays: Stay[] = []
  const waiting = [{ path, row, untilMs: Number.POSITIVE_INFINITY }]
  const searched = new Set<string>()
  const isNew = ({ dot, atMs }: Entry): boolean => atMs > sinceMs && !searched.has(keyOfDot(dot))

  while (waiting.length > 0 && stays.length < mapLimits.renamesFollowedMax) {
    const stay = waiting.shift()!
    const entries = [...stay.row.live, ...stay.row.past].filter(isNew)
    for (const { dot } of entries) searched.add(keyOfDot(dot))

    const origins = await originsOf(nodes, top, stay.path, entries)
    const renamedFrom = new Map(origins.entries().map(([key, origin]) => [key, origin.path]))
    stays.push({ ...stay, renamedFrom })

    waiting.push(...staysBefore([...origins.values()]))
  }
  return stays
}

/** The stays that ended with these renames, latest first. `found` is the version that was renamed. */
function staysBefore(origins: readonly { path: string; row: Row; found: Version }[]): Omit<Stay, 'renamedFrom'>[] {
  const latestFirst = origins.toSorted((a, b) => b.found.untilMs - a.found.untilMs)

  return latestFirst.map(({ path, row, found }) => {
    const past = row.past.filter((version) => isUpTo(version, found))
    return { path, row: { ...row, live: [], past }, untilMs: found.untilMs }
  })
}

/** True for `renamed` itself, and for a version that neither began nor ended after it. */
function isUpTo(version: Version, renamed: Version): boolean {
  return version === renamed || (version.atMs <= renamed.atMs && version.untilMs <= renamed.untilMs)
}

/**
 * The lineage of a path that has no row. If `a/x` was deleted and `a` was then renamed to `b`, the history of `b/x` is
 * in the row of `a/x`. So this tries the same name under each earlier path of the parent.
 */
async function underFormerParent(
  nodes: Nodes,
  top: Directory | undefined,
  path: string,
  sinceMs: number,
): Promise<Stay[]> {
  const lastSlash = path.lastIndexOf('/')
  const parents = lastSlash < 0 ? [] : await lineageOf(nodes, top, path.slice(0, lastSlash), sinceMs)
  const paths = parents.map((parent) => parent.path + path.slice(lastSlash))

  const rows = await rowsAt(nodes, top, paths)
  const former = paths.find((candidate) => rows.has(candidate))
  return former === undefined ? [] : await lineageOf(nodes, top, former, sinceMs)
}

/** The changes of one stay. A rename is listed once, under the new name. */
export function changesOfStay({ path, row, untilMs, renamedFrom }: Stay): Change[] {
  return changesOf(path, row, renamedFrom).filter(({ what, atMs }) => what !== 'deleted' || atMs < untilMs)
}

/** The path that a file or directory had at a given time. If the present path already existed then, it is returned. */
export async function formerPath(
  nodes: Nodes,
  top: Directory | undefined,
  names: readonly string[],
  atMs: number,
): Promise<readonly string[]> {
  const stays = names.length === 0 ? [] : await lineageOf(nodes, top, names.join('/'), atMs)
  const stayAtThatTime = stays.find(({ row }) => entriesAt(row, atMs).length > 0)

  // A directory may have had contents (`below`) but no entry of its own. Then take its earliest stay with contents.
  const stay = stayAtThatTime ?? stays.findLast(({ row }) => row.below)
  return stay?.path.split('/') ?? names
}
