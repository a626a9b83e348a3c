// Walks the rows of a folder's map and replaces each with the result of a `change` callback, for restores and purges.
// A row has all that is known about one name in one directory. Every walk returns the new directory.
//
// Some walks compare with a *reference*: another tree of the same folder, such as a snapshot. They give `change` the
// row that the reference has for the same file.

import { type DirectoriesDeps, DirectoryUpdate, type UpdateDeps } from './directories.ts'
import { emptyRow } from './entries.ts'
import { changeRows, rowsAt, rowsWithin } from './paths.ts'
import type { Difference, Directory, Entry, NamedRow, Row, Summary } from './types.ts'

/** Decides from the summary of a subtree whether its rows must be visited. */
type SubtreeFilter = (summary: Summary) => boolean

/** Applies `change` to all rows at and below a path, skipping subtrees whose summary fails `shouldVisit`. */
export async function changeBelow(
  deps: UpdateDeps,
  directory: Directory | undefined,
  [nextName, ...deeperNames]: readonly string[],
  change: (row: Row, path: string) => Row,
  shouldVisit: SubtreeFilter,
  pathPrefix = '',
): Promise<Directory | undefined> {
  if (!directory || !shouldVisit(directory)) return directory

  const { nodes } = deps
  const update = new DirectoryUpdate(deps, directory)
  const groups: AsyncIterable<Iterable<NamedRow>> | Iterable<NamedRow>[] =
    nextName === undefined
      ? nodes.groupsWhere(directory.names, shouldVisit)
      : [await nodes.rowsOf(directory.names, [nextName])]

  for await (const rows of groups) {
    for (const [name, row] of rows) {
      const changedRow = deeperNames.length === 0 ? change(row, pathPrefix + name) : row
      const below = await changeBelow(deps, row.below, deeperNames, change, shouldVisit, `${pathPrefix}${name}/`)
      if (changedRow !== row || below !== row.below) update.set(name, row, { ...changedRow, below })
    }
    await update.writeIfFull()
  }
  return await update.finish()
}

/** Changes the rows in `redirects` that are at or below `names`. The entries in that map serve as the reference. */
export function changeRedirected(
  deps: UpdateDeps,
  top: Directory | undefined,
  { names, redirects }: { names: readonly string[]; redirects: ReadonlyMap<string, readonly Entry[]> },
  change: (row: Row, path: string, referenceRow: Row) => Row,
): Promise<Directory | undefined> {
  const within = names.map((name) => `${name}/`).join('')
  const paths = redirects.keys().filter((path) => `${path}/`.startsWith(within))
  return changeRows(deps, top, paths, (path, row) => change(row, path, { ...emptyRow, live: redirects.get(path)! }))
}

/** A directory of the present state, and its counterpart in the reference. */
interface Compared {
  directory: Directory | undefined
  reference: Directory | undefined
}

/** Changes the rows at and below a renamed path, passing each its counterpart under the earlier path. */
export async function changeRenamed(
  deps: UpdateDeps,
  { directory: top, reference }: Compared,
  { from, to }: { from: string; to: string },
  change: (row: Row, path: string, referenceRow: Row, formerRow?: Row) => Row,
): Promise<Directory | undefined> {
  const { nodes } = deps
  const earlier = await rowsWithin(nodes, top, from)
  const present = await rowsWithin(nodes, top, to)
  // The keys are what follows the renamed path: '' for the path itself, and for example '/a/b' below it.
  const suffixes = new Set([...earlier.keys(), ...present.keys()])

  const formerPaths = suffixes.values().map((suffix) => from + suffix)
  const referenceRows = await rowsAt(nodes, reference, formerPaths)

  const paths = suffixes.values().map((suffix) => to + suffix)
  return await changeRows(deps, top, paths, (path, row) => {
    const suffix = path.slice(to.length)
    return change(row, path, referenceRows.get(from + suffix) ?? emptyRow, earlier.get(suffix))
  })
}

/**
 * Like `changeBelow`, but also visits every row that differs between `directory` and `reference`, whatever
 * times the row claims.
 */
export async function changeAgainstReference(
  deps: UpdateDeps,
  { directory, reference }: Compared,
  names: readonly string[],
  change: (row: Row, path: string, referenceRow: Row) => Row,
  shouldVisit: SubtreeFilter,
  pathPrefix = '',
): Promise<Directory | undefined> {
  const isSame = directory && reference ? directory.names.equals(reference.names) : directory === reference
  if (isSame)
    return await changeBelow(deps, directory, names, (row, path) => change(row, path, row), shouldVisit, pathPrefix)

  const update = new DirectoryUpdate(deps, directory)
  const deeperNames = names.slice(1)
  for await (const rows of rowsAgainstReference(deps, { directory, reference }, names[0], shouldVisit)) {
    for (const [name, row = emptyRow, referenceRow = emptyRow] of rows) {
      const changedRow = deeperNames.length === 0 ? change(row, pathPrefix + name, referenceRow) : row
      const pair = { directory: row.below, reference: referenceRow.below }
      const below = await changeAgainstReference(deps, pair, deeperNames, change, shouldVisit, `${pathPrefix}${name}/`)
      if (changedRow !== row || below !== row.below) update.set(name, row, { ...changedRow, below })
    }
    await update.writeIfFull()
  }
  return await update.finish()
}

/**
 * Yields each name once, with its rows in `directory` and `reference`. If `name` is given, yields only that name.
 * Otherwise yields the names whose rows differ, and the names in nodes that pass `shouldVisit`.
 */
async function* rowsAgainstReference(
  { nodes }: DirectoriesDeps,
  { directory, reference }: Compared,
  name: string | undefined,
  shouldVisit: SubtreeFilter,
): AsyncGenerator<readonly Difference[]> {
  if (name !== undefined) {
    yield [[name, await nodes.row(directory?.names, name), await nodes.row(reference?.names, name)]]
    return
  }

  const differing = new Set<string>()
  for await (const rows of nodes.differences(directory?.names, reference?.names)) {
    for (const [name] of rows) differing.add(name)
    yield rows
  }

  if (!directory) return
  for await (const rows of nodes.groupsWhere(directory.names, shouldVisit)) {
    const equal = rows.filter(([name]) => !differing.has(name))
    yield equal.map(([name, row]): Difference => [name, row, row])
  }
}
