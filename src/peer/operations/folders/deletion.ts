// Plans deleting a path, and undeleting it, as lists of `Put` edits, so that many paths can share one change. It reads
// only the folder's map, its tree of names. A row of the map holds the current (`live`) and `past` entries of one name,
// and in `below` the directory under it. A dot identifies the write that made an entry.
//
// The `names` of a `Put` are the segments of its path. The `names` of a `Directory` is the CID of its rows.

import { FilesError } from '../../../content/files/errors.ts'
import { FoldersError } from '../../../folders/errors.ts'
import { lastDeletedVersions, movedAmong } from '../../../folders/map/deleted.ts'
import { isSameContent } from '../../../folders/map/entries.ts'
import type { Nodes } from '../../../folders/map/nodes.ts'
import type { Put } from '../../../folders/map/put.ts'
import { isShown, shownIn } from '../../../folders/map/shown.ts'
import { tagOf } from '../../../folders/map/tags.ts'
import type { Directory, Entry, Row, Version } from '../../../folders/map/types.ts'
import { requireParents } from '../../../folders/state/move.ts'
import { unknownPath } from '../../ground/folders/files.ts'

type Names = readonly string[]

/**
 * Plans deleting a path and everything below it. Each edit applies only to the version seen in `top`, so a change that
 * arrives meanwhile survives. Throws FOLDER_PATH_UNKNOWN.
 */
export async function planDelete(nodes: Nodes, top: Directory | undefined, path: Names): Promise<Put[]> {
  const startEntry = await nodes.shownAt(top, path)
  if (!startEntry) throw unknownPath(path.join('/'))

  const puts: Put[] = []
  const toVisit = [{ names: path, shown: startEntry }]
  for (let next = toVisit.pop(); next; next = toVisit.pop()) {
    const { names, shown } = next
    // A put without an item deletes the version that `before` identifies.
    puts.push({ names, item: undefined, before: tagOf(shown) })
    if (!shown.below) continue

    const rowsCid = shown.below.names
    const children = shownIn(await nodes.rows(rowsCid))
    for (const child of children) toVisit.push({ names: [...names, child.name], shown: child })
  }

  return puts
}

interface Deletion {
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

  const found = await findDeletions(nodes, top, path)
  const deletions = sinceMs === undefined ? await withoutMovedOut(nodes, top, path, found) : found
  const absentDeletions = deletions.filter(({ isAbsent }) => isAbsent)

  // Deletions that have been undone count only if there are no others.
  const lastMs = lastDeletionMs(absentDeletions.length > 0 ? absentDeletions : deletions)
  const isChosen = ({ atMs }: Deletion) => (sinceMs === undefined ? atMs === lastMs : atMs >= sinceMs)

  const puts = deletions.filter(isChosen).flatMap(restoringPuts)
  if (puts.length === 0)
    throw new FoldersError('FOLDER_PATH_UNKNOWN', `no deleted version of '${path.join('/')}' is kept`)

  const stillDeleted = absentDeletions.filter((deleted) => !isChosen(deleted) && hasFile(deleted.versions))
  return { puts, remaining: stillDeleted.length }
}

/** Leaves out what was only renamed or moved out of the directory at `path`, unless that was itself moved. */
async function withoutMovedOut(
  nodes: Nodes,
  top: Directory | undefined,
  path: Names,
  deletions: Deletion[],
): Promise<Deletion[]> {
  const isNamed = ({ names }: Deletion): boolean => names.length === path.length
  if (deletions.every(isNamed)) return deletions

  const ended = deletions.flatMap(({ names, versions }) =>
    versions.map((version) => ({ path: names.join('/'), version })),
  )
  const moved = await movedAmong({ nodes, top }, ended)
  const isMoved = ({ versions }: Deletion): boolean => versions.every((version) => moved.has(version))

  const isItselfMoved = deletions.some((deletion) => isNamed(deletion) && deletion.isAbsent && isMoved(deletion))
  return isItselfMoved ? deletions : deletions.filter((deletion) => !isMoved(deletion))
}

function lastDeletionMs(deletions: readonly Deletion[]): number {
  return deletions.reduce((last, { atMs }) => Math.max(last, atMs), 0)
}

/** Throws TARGET_EXISTS. */
function restoringPuts({ names, versions, obstacle }: Deletion): Put[] {
  if (obstacle) throw new FilesError('TARGET_EXISTS', `'${obstacle.join('/')}' exists again; rename or delete it first`)

  // `before: null` replaces nothing. A version that was a conflict copy is restored as one.
  return versions.map(({ item, isCopy: isConflictCopy, atMs }) => {
    const copyOfMs = isConflictCopy ? atMs : undefined
    return { names, item, before: null, copyOfMs }
  })
}

interface Visit {
  names: Names
  row: Row
  /** The path of a file that has replaced one of the parent directories. */
  fileAbove: Names | undefined
}

/**
 * The last deletion of `path` and of each path below it. A path below it is skipped if its content has been restored.
 */
async function findDeletions(nodes: Nodes, top: Directory | undefined, path: Names): Promise<Deletion[]> {
  const startRow = await rowAt(nodes, top, path)
  if (!startRow) return []

  const found: Deletion[] = []
  const toVisit: Visit[] = [{ names: path, row: startRow, fileAbove: undefined }]
  for (let next = toVisit.pop(); next; next = toVisit.pop()) {
    const { names, row } = next
    const versions = lastDeletedVersions(row)
    const isRequested = names.length === path.length
    const isWanted = versions.length > 0 && (isRequested || !isRestored(row, versions))
    if (isWanted) found.push(describeDeletion(next, versions))

    // `oldestMs` is set only where past versions exist, so everything without it can be skipped.
    if (row.below?.oldestMs === undefined) continue

    const fileHere = hasFile(row.live) ? names : undefined
    const fileAbove = next.fileAbove ?? fileHere
    for await (const rows of nodes.groupsWhere(row.below.names, ({ oldestMs }) => oldestMs !== undefined)) {
      for (const [name, child] of rows) toVisit.push({ names: [...names, name], row: child, fileAbove })
    }
  }

  return found
}

/** The row of a path, whether or not the path still exists. */
async function rowAt(nodes: Nodes, top: Directory | undefined, path: Names): Promise<Row | undefined> {
  let row: Row | undefined
  let directory = top

  for (const name of path) {
    row = await nodes.row(directory?.names, name)
    directory = row?.below
  }

  return row
}

/** Whether the content of every deleted version is back under its name. */
function isRestored({ live }: Row, versions: readonly Version[]): boolean {
  return versions.every(({ item }) => live.some((entry) => isSameContent(entry.item, item)))
}

function describeDeletion({ names, row, fileAbove }: Visit, versions: Version[]): Deletion {
  const deletion = { names, versions, atMs: versions[0]!.untilMs }
  if (fileAbove) return { ...deletion, isAbsent: false, obstacle: fileAbove }

  // A deleted file needs a free name. A deleted directory can also be restored into an existing directory.
  const existsNow = isShown(row)
  const isNameTaken = hasFile(versions) ? existsNow : hasFile(row.live)
  return { ...deletion, isAbsent: !existsNow, obstacle: isNameTaken ? names : undefined }
}

function hasFile(entries: readonly Entry[]): boolean {
  return entries.some(({ item }) => item.type !== 'folder')
}
