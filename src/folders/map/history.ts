// Queries of a folder's map: the latest changes, the versions of a path, and the conflict copies. Directories that
// cannot contain a result are not read. The map has one row for each name, with its current and earlier versions.
import { FoldersError } from '../errors.ts'
import { type Change, changesOf, newestFirst } from './changes.ts'
import { type ConflictCopy, conflictCopiesIn } from './copies.ts'
import { compareTexts, contentKey, entriesAt, keyOfDot } from './entries.ts'
import { changesOfStay, lineageOf } from './lineage.ts'
import { ownDotsOf } from './lives.ts'
import type { Nodes } from './nodes.ts'
import { type Place, recentIn } from './recent.ts'
import type { Directory, Entry, NamedRow, Row } from './types.ts'

/**
 * The latest changes at and below a path, newest first. Throws FOLDER_PATH_UNKNOWN if the map has no row for the path.
 */
export async function changesIn(
  nodes: Nodes,
  top: Directory | undefined,
  { most, names = [] }: { most: number; names?: readonly string[] },
): Promise<Change[]> {
  const { row, place } = await rowAt(nodes, top, names)
  const all = row ? changesOf(names.join('/'), row) : []
  const ownChanges = newestFirst(all).slice(0, most)
  return place ? await recentIn(nodes, place, ownChanges, most) : ownChanges
}

/** Like `changesIn`, but includes the changes from before renames, under the paths of that time. */
export async function historyOf(
  nodes: Nodes,
  top: Directory | undefined,
  { most, names }: { most: number; names: readonly string[] },
): Promise<Change[]> {
  // A stay is a period that the file or directory spent at one path.
  const stays = names.length === 0 ? [] : await lineageOf(nodes, top, names.join('/'))
  if (stays.length === 0) return await changesIn(nodes, top, { most, names })

  const ownDots = ownDotsOf(stays)
  const marked = (change: Change): Change =>
    change.entry && !ownDots.has(keyOfDot(change.entry.dot)) ? { ...change, otherFile: true } : change

  const changes = new Map<string, Change>()
  for (const stay of stays) {
    const { below: directory } = stay.row
    const below = directory ? await recentIn(nodes, { path: `${stay.path}/`, directory }, [], most) : []

    // Deduplicate, since a file may have been renamed back to an earlier name.
    for (const change of [...changesOfStay(stay).map(marked), ...below.filter(({ atMs }) => atMs < stay.untilMs)]) {
      const write = change.entry ? keyOfDot(change.entry.dot) : change.machine
      const key = `${change.atMs} ${write} ${change.cid} ${change.path}`
      if (!changes.has(key)) changes.set(key, change)
    }
  }
  return newestFirst([...changes.values()]).slice(0, most)
}

/** The row of a path, and its directory if it has one. The root has a directory but no row. */
async function rowAt(
  nodes: Nodes,
  top: Directory | undefined,
  names: readonly string[],
): Promise<{ row?: Row; place?: Place }> {
  let directory = top
  let row: Row | undefined
  for (const name of names) {
    row = directory && (await nodes.row(directory.names, name))
    if (!row)
      throw new FoldersError('FOLDER_PATH_UNKNOWN', `'${names.join('/')}' is neither in the folder nor in its history`)
    directory = row.below
  }

  const path = names.map((name) => `${name}/`).join('')
  return { ...(row && { row }), ...(directory && { place: { path, directory } }) }
}

/** The files that differ from their content at a given time, sorted by path. A change that was reverted is omitted. */
export async function* changedSince(
  nodes: Nodes,
  top: Directory | undefined,
  sinceMs: number,
  pathPrefix = '',
): AsyncGenerator<Change> {
  if (!top || top.latestMs <= sinceMs) return

  const changed: NamedRow[] = []
  for await (const rows of nodes.groupsWhere(top.names, ({ latestMs }) => latestMs > sinceMs)) changed.push(...rows)

  for (const [name, row] of changed.sort(([a], [b]) => compareTexts(a, b))) {
    const path = pathPrefix + name
    const contentsThen = contentsKeyOf(entriesAt(row, sinceMs))
    const contentsNow = contentsKeyOf(row.live)
    const last = newestFirst(changesOf(path, row)).find(({ suspect }) => !suspect)
    if (contentsThen !== contentsNow && last) yield { ...last, what: kindOfChange(contentsThen, contentsNow) }

    yield* changedSince(nodes, row.below, sinceMs, `${path}/`)
  }
}

/** A text that is equal for entries with the same contents. It is empty if there is no file or link among them. */
function contentsKeyOf(entries: readonly Entry[]): string {
  const files = entries.filter(({ item }) => item.type !== 'folder')
  return files
    .map(({ item }) => contentKey(item))
    .sort()
    .join()
}

function kindOfChange(then: string, now: string): Change['what'] {
  if (then === '') return 'added'
  return now === '' ? 'deleted' : 'changed'
}

/** The conflict copies, with the machines that wrote them. */
export async function copiesIn(nodes: Nodes, top: Directory | undefined, most: number): Promise<ConflictCopy[]> {
  return top?.copies ? await conflictCopiesIn(nodes, top, most) : []
}
