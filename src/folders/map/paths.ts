// Reads, changes and searches the rows of a folder's map by their paths. A row holds everything known about one name,
// so deleted paths that still have versions are found too.

import { DirectoryUpdate, type UpdateDeps } from './directories.ts'
import { emptyRow } from './entries.ts'
import { isLongName } from './names.ts'
import type { Nodes } from './nodes.ts'
import type { Directory, Row, Summary } from './types.ts'

interface SplitPath {
  path: string
  names: string[]
}

const split = (paths: Iterable<string>): SplitPath[] => Array.from(paths, (path) => ({ path, names: path.split('/') }))

/** The rows of these paths. Paths without a row are left out. */
export async function rowsAt(
  nodes: Nodes,
  top: Directory | undefined,
  paths: Iterable<string>,
): Promise<Map<string, Row>> {
  const found = new Map<string, Row>()
  const find = async (directory: Directory | undefined, sought: SplitPath[], level: number): Promise<void> => {
    const byName = Map.groupBy(sought, ({ names }) => names[level]!)
    for (const [name, row] of await nodes.rowsOf(directory?.names, byName.keys())) {
      const { here = [], deeper } = Object.groupBy(byName.get(name)!, (target) => depthOf(target, level))
      for (const { path } of here) found.set(path, row)
      if (deeper) await find(row.below, deeper, level + 1)
    }
  }

  await find(top, split(paths), 0)
  return found
}

/** The long names (see `isLongName`) in these paths that the map already has at the same position. */
export async function storedLongNames(
  nodes: Nodes,
  top: Directory | undefined,
  paths: readonly string[],
): Promise<Set<string>> {
  const prefixes = new Set<string>()
  for (const { names } of split(paths)) {
    for (const [at, name] of names.entries()) {
      if (isLongName(name)) prefixes.add(names.slice(0, at + 1).join('/'))
    }
  }

  const rows = await rowsAt(nodes, top, prefixes)
  return new Set(rows.keys().map((path) => path.split('/').at(-1)!))
}

/** The rows at and below a path, keyed by their suffix: '' for the path itself, otherwise like '/a/b'. */
export async function rowsWithin(nodes: Nodes, top: Directory | undefined, path: string): Promise<Map<string, Row>> {
  const own = await rowsAt(nodes, top, [path])
  const first = own.get(path)
  const found = new Map<string, Row>()
  if (first) found.set('', first)

  // The loop also visits the rows that it adds.
  for (const [suffix, { below }] of found) {
    for await (const rows of nodes.groups(below?.names)) {
      for (const [name, row] of rows) found.set(`${suffix}/${name}`, row)
    }
  }
  return found
}

/** The top directory after each of these rows was passed through `change`. */
export function changeRows(
  deps: UpdateDeps,
  top: Directory | undefined,
  paths: Iterable<string>,
  change: (path: string, row: Row) => Row,
): Promise<Directory | undefined> {
  const visit = async (directory: Directory | undefined, targets: SplitPath[], level: number): Promise<typeof top> => {
    const byName = Map.groupBy(targets, ({ names }) => names[level]!)
    const rows = await deps.nodes.rowsOf(directory?.names, byName.keys())
    const update = new DirectoryUpdate(deps, directory)

    for (const [name, group] of byName) {
      const before = rows.get(name) ?? emptyRow
      const { here, deeper } = Object.groupBy(group, (target) => depthOf(target, level))
      const own = here ? change(here[0]!.path, before) : before
      const below = deeper ? await visit(before.below, deeper, level + 1) : before.below
      if (own !== before || below !== before.below) update.set(name, before, { ...own, below })
    }
    return await update.finish()
  }

  return visit(top, split(paths), 0)
}

function depthOf({ names }: SplitPath, level: number): 'here' | 'deeper' {
  return names.length === level + 1 ? 'here' : 'deeper'
}

/**
 * Yields the rows of the nodes whose summaries pass a test, breadth-first and possibly twice. The suffixes of the path
 * `likely` are tried in each directory first, so a file whose directory was renamed is found without reading the other
 * files.
 */
export async function* searchRows(
  nodes: Nodes,
  top: Directory | undefined,
  isWanted: (summary: Summary) => boolean,
  likely: string,
): AsyncGenerator<[path: string, row: Row]> {
  const suffixes = likely.split('/').map((_, at, names) => names.slice(at).join('/'))
  const waiting: [pathPrefix: string, Directory][] = top ? [['', top]] : []

  // The loop also visits the directories that it adds.
  for (const [pathPrefix, directory] of waiting) {
    if (!isWanted(directory)) continue
    for await (const rows of nodes.groupsWhere(directory.names, isWanted)) {
      for (const [name, row] of rows) {
        yield [pathPrefix + name, row]
        if (!row.below || !isWanted(row.below)) continue

        for (const [suffix, found] of await rowsAt(nodes, row.below, suffixes))
          yield [`${pathPrefix}${name}/${suffix}`, found]
        waiting.push([`${pathPrefix}${name}/`, row.below])
      }
    }
  }
}
