// Plans deleting a path, and undeleting it, as lists of `Put` edits, so that many paths can share one change. It reads
// only the folder's map, in which a row holds the current and past entries of one name.

import { FilesError } from '../../../content/files/errors.ts'
import { FoldersError } from '../../../folders/errors.ts'
import { isSameContent, keyOfDot } from '../../../folders/map/entries.ts'
import type { Nodes } from '../../../folders/map/nodes.ts'
import type { Put } from '../../../folders/map/put.ts'
import { isShown, type Shown, shownIn } from '../../../folders/map/shown.ts'
import { tagOf } from '../../../folders/map/tags.ts'
import type { Directory, Entry, Row, Version } from '../../../folders/map/types.ts'
import { requireParents } from '../../../folders/state/move.ts'
import { unknownPath } from './files.ts'

type Names = readonly string[]

/**
 * Plans deleting a path and everything below it. Each edit applies only to the version seen in `top`, so a change that
 * arrives meanwhile survives. Throws FOLDER_PATH_UNKNOWN.
 */
export async function planDelete(nodes: Nodes, top: Directory | undefined, path: Names): Promise<Put[]> {
  const first = await nodes.shownAt(top, path)
  if (!first) throw unknownPath(path.join('/'))
  const puts: Put[] = []
  const waiting: [Names, Shown][] = [[path, first]]
  for (let next = waiting.pop(); next; next = waiting.pop()) {
    const [names, shown] = next
    puts.push({ names, item: undefined, before: tagOf(shown) })
    for (const child of shown.below ? shownIn(await nodes.rows(shown.below.names)) : [])
      waiting.push([[...names, child.name], child])
  }
  return puts
}

interface Deleted {
  names: Names
  /** The deleted versions: several if they were in conflict. */
  versions: Version[]
  atMs: number
  /** Nothing is at this path now, and none of its parent directories has been replaced by a file. */
  isAbsent: boolean
  /** The path of an existing entry that prevents restoring it. */
  obstacle: Names | undefined
}

/**
 * Restores the entries at and below a path that were deleted since `sinceMs`, or by default in the last deletion that
 * has not been undone. Nothing is overwritten. `remaining` counts the files that stay deleted. Throws
 * FOLDER_PATH_UNKNOWN, and TARGET_EXISTS if a name is in use again.
 */
export async function planUndelete(
  nodes: Nodes,
  top: Directory | undefined,
  path: Names,
  sinceMs: number | undefined,
): Promise<{ puts: Put[]; remaining: number }> {
  await requireParents(nodes, top, path)
  const all = await deletedAt(nodes, top, path)
  const absent = all.filter(({ isAbsent }) => isAbsent)
  const lastMs = (absent.length > 0 ? absent : all).reduce((last, { atMs }) => Math.max(last, atMs), 0)
  const isChosen = ({ atMs }: Deleted) => (sinceMs === undefined ? atMs === lastMs : atMs >= sinceMs)
  const puts = all.filter(isChosen).flatMap(({ names, versions, obstacle }) => {
    if (obstacle)
      throw new FilesError('TARGET_EXISTS', `'${obstacle.join('/')}' exists again; rename or delete it first`)
    return versions.map(({ item, isCopy, atMs }) => ({
      names,
      item,
      before: null,
      copyOfMs: isCopy ? atMs : undefined,
    }))
  })
  if (puts.length === 0)
    throw new FoldersError('FOLDER_PATH_UNKNOWN', `no deleted version of '${path.join('/')}' is kept`)
  return { puts, remaining: absent.filter((one) => !isChosen(one) && hasFile(one.versions)).length }
}

/**
 * The last deletion of `path` and of each path below it. A path below it is skipped if its content has been restored.
 */
async function deletedAt(nodes: Nodes, top: Directory | undefined, path: Names): Promise<Deleted[]> {
  let first: Row | undefined
  for (const [level, name] of path.entries()) first = await nodes.row((level === 0 ? top : first?.below)?.names, name)
  const found: Deleted[] = []
  const waiting: [Names, Row, fileAbove?: Names | undefined][] = first ? [[path, first]] : []
  for (let next = waiting.pop(); next; next = waiting.pop()) {
    const [names, row, fileAbove] = next
    const versions = lastDeleted(row)
    const isRestored = versions.every(({ item }) => row.live.some((entry) => isSameContent(entry.item, item)))
    if (versions.length > 0 && (names === path || !isRestored)) {
      const isTaken = hasFile(versions) ? isShown(row) : hasFile(row.live)
      const obstacle = fileAbove ?? (isTaken ? names : undefined)
      found.push({ names, versions, atMs: versions[0]!.untilMs, isAbsent: !fileAbove && !isShown(row), obstacle })
    }
    if (row.below?.oldestMs === undefined) continue
    const file = fileAbove ?? (hasFile(row.live) ? names : undefined)
    for await (const rows of nodes.groupsWhere(row.below.names, ({ oldestMs }) => oldestMs !== undefined))
      for (const [name, child] of rows) waiting.push([[...names, name], child, file])
  }
  return found
}

function hasFile(entries: readonly Entry[]): boolean {
  return entries.some(({ item }) => item.type !== 'folder')
}

/** The versions that the most recent deletion of this name removed: several if they were in conflict. */
function lastDeleted({ live, past }: Row): Version[] {
  const writes = new Set([...live, ...past].map(({ dot }) => keyOfDot(dot)))
  const deleted = past.filter(({ by }) => !(by && writes.has(keyOfDot(by))))
  return deleted.filter(({ untilMs }) => untilMs === deleted[0]!.untilMs)
}
