// Looking at a folder's map: what happened last, which versions of a path there are, which files lost their names. Directories in which
// nothing of it can be are not read.
import { FoldersError } from '../errors.ts'
import { type Change, changesOf, newestFirst } from './changes.ts'
import { machineOfCopy } from './conflict-names.ts'
import { contentKey, entriesAt, machineOf } from './entries.ts'
import type { Nodes } from './nodes.ts'
import { type Place, recentIn } from './recent.ts'
import { shownIn } from './shown.ts'
import type { Directory, Entry, Row } from './types.ts'

/** The last changes at and below a path, newest first. Throws FOLDER_PATH_UNKNOWN if there never was anything. */
export async function changesIn(
  nodes: Nodes,
  top: Directory | undefined,
  { most, names = [] }: { most: number; names?: readonly string[] },
): Promise<Change[]> {
  const { row, place } = await rowAt(nodes, top, names)
  const waiting = place ? [place] : []
  let found = newestFirst(row ? changesOf(names.join('/'), row) : [])
  for (;;) {
    waiting.sort((a, b) => a.directory.latestMs - b.directory.latestMs)
    const next = waiting.pop()
    const isEnough = found.length >= most && found[most - 1]!.atMs > (next?.directory.latestMs ?? 0)
    if (!next || isEnough) return found.slice(0, most)
    const { changes, folders } = await recentIn(nodes, next, most)
    for (const [name, directory] of folders) waiting.push({ path: `${next.path}${name}/`, directory })
    found = newestFirst([...found, ...changes]).slice(0, most)
  }
}

async function rowAt(
  nodes: Nodes,
  top: Directory | undefined,
  names: readonly string[],
): Promise<{ row?: Row; place?: Place }> {
  let directory = top
  let row: Row | undefined
  for (const name of names) {
    row = directory && (await nodes.row(directory.names, name))
    if (!row) throw new FoldersError('FOLDER_PATH_UNKNOWN', `the folder never had '${names.join('/')}'`)
    directory = row.below
  }
  const path = names.map((name) => `${name}/`).join('')
  return { ...(row && { row }), ...(directory && { place: { path, directory } }) }
}

/** What is another now than at a time, in the order of the paths: what changed and changed back is not. */
export async function* changedSince(
  nodes: Nodes,
  top: Directory | undefined,
  sinceMs: number,
  above = '',
): AsyncGenerator<Change> {
  if (!top || top.latestMs <= sinceMs) return
  for (const [name, row] of await nodes.rows(top.names)) {
    const path = above + name
    const contents = (entries: readonly Entry[]) =>
      entries
        .filter(({ item }) => item.type !== 'folder')
        .map(({ item }) => contentKey(item))
        .sort()
        .join()
    const [then, now] = [contents(entriesAt(row, sinceMs)), contents(row.live)]
    const last = newestFirst(changesOf(path, row))[0]
    if (then !== now && last) yield { ...last, what: then === '' ? 'added' : now === '' ? 'deleted' : 'changed' }
    yield* changedSince(nodes, row.below, sinceMs, `${path}/`)
  }
}

/** Files that lost their names to others, with the machines that wrote them. */
export async function copiesIn(
  nodes: Nodes,
  top: Directory | undefined,
  most: number,
): Promise<{ path: string; machine: string; atMs: number }[]> {
  const waiting: Place[] = top ? [{ path: '', directory: top }] : []
  const found: { path: string; machine: string; atMs: number }[] = []
  for (let next = waiting.pop(); next && found.length < most; next = waiting.pop()) {
    if (next.directory.copies === 0) continue
    for (const { name, entries, isCopy, below } of shownIn(await nodes.rows(next.directory.names))) {
      const path = next.path + name
      const [first] = entries
      if (isCopy && first) found.push({ path, machine: machineOfCopy(name) ?? machineOf(first.dot), atMs: first.atMs })
      if (below) waiting.push({ path: `${path}/`, directory: below })
    }
  }
  return found.slice(0, most)
}
