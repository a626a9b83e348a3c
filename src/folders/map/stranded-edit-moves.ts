// Decides where stranded edits go (stranded-edits.ts finds them and explains the terms). An edit follows its file only
// if the file moved together with its directory. Otherwise the edit stays: many programs save by renaming the old file
// and writing a new one, and then the new file is the one that was edited.
import { posix } from 'node:path'
import { isDiscarded } from './discarded-paths.ts'
import { emptyRow, isSameContent, keyOfDot } from './entries.ts'
import { traceDirectories } from './moved-directories.ts'
import type { Nodes } from './nodes.ts'
import { rowsAt } from './paths.ts'
import { type Departure, departureOf, destinationsOf, lastOf } from './renames.ts'
import { type Move, movesOfAdded, type ReplacedDirectory } from './stranded-additions.ts'
import type { StrandedEdit } from './stranded-edits.ts'
import type { Directory, Row, Version } from './types.ts'

/** The moves of those edits whose files left their paths together with their directories. */
export async function movesOfEdits(
  nodes: Nodes,
  top: Directory | undefined,
  edits: readonly StrandedEdit[],
): Promise<Move[]> {
  const parents = await rowsAt(nodes, top, new Set(edits.map(({ path }) => posix.dirname(path))))
  const parentOf = ({ path }: Departure): Row => parents.get(posix.dirname(path)) ?? emptyRow

  // Only a directory that has both a current entry and an earlier version can have been replaced.
  const candidates = edits.filter((edit) => parentOf(edit).live.length > 0 && parentOf(edit).past.length > 0)
  const movedWithDirectory = await directoryMoveTest(nodes, top, candidates, parentOf)
  const destinations = await destinationsOf(nodes, top, candidates)
  const editsByDot = new Map(candidates.map((edit) => [keyOfDot(edit.entry.dot), edit]))

  const moves: Move[] = []
  for (const [edit, { path: to, row, found }] of destinations) {
    const { path, base, entry } = edit
    if (!movedWithDirectory(edit, to) || found.item.type === 'folder' || isDiscarded(path, to)) continue

    const editAtDestination = editsByDot.get(keyOfDot(found.dot))
    if (editAtDestination && !takesPrecedence(edit, editAtDestination)) continue

    // The edit replaces the entries at the destination that still have the content from before it.
    const outdated = row.live.filter(({ item }) => base && isSameContent(item, base.item))
    moves.push({ path, to, entries: [entry], outdated })
  }

  // An edit wins over the deletion of its file, and then follows the directory as a new file does.
  const revived: ReplacedDirectory[] = []
  for (const edit of candidates) {
    if (destinations.has(edit)) continue

    const parent = edit.parent ?? moveOfParent(edit, parentOf(edit))
    if (parent) revived.push({ ...parent, added: new Map([[edit.path, [edit.entry]]]) })
  }

  return [...moves, ...(await movesOfAdded(nodes, top, revived))]
}

/**
 * Two edits that each moved to the other's path would only trade places. So `edit` moves only if its editor missed the
 * move of a directory, and the editor of `other` did not.
 */
function takesPrecedence(edit: StrandedEdit, other: StrandedEdit): boolean {
  return edit.parent !== undefined && other.parent === undefined
}

/** Returns a test of whether the file of one of `edits` went to the path `to` because its directory was moved. */
async function directoryMoveTest(
  nodes: Nodes,
  top: Directory | undefined,
  edits: readonly StrandedEdit[],
  parentOf: (edit: Departure) => Row,
): Promise<(edit: Departure, to: string) => boolean> {
  // The same writer ended a version of the directory at the same time.
  const leftWithParent = (edit: Departure): boolean =>
    parentOf(edit).past.some(({ untilMs, by }) => untilMs === edit.atMs && by?.writer === edit.by.writer)

  // An earlier edit may have followed the directory in a change of its own, so compare where the two have gone.
  const uncertain = edits.filter((edit) => !leftWithParent(edit)).map(({ path }) => posix.dirname(path))
  const parentMoves = Map.groupBy(await traceDirectories(nodes, top, uncertain), ({ from }) => from)

  return (edit, to) => {
    if (leftWithParent(edit)) return true

    const moves = parentMoves.get(posix.dirname(edit.path)) ?? []
    return moves.some((move) => move.to === posix.dirname(to))
  }
}

/** The move of the directory that contained a file until the file's departure. */
function moveOfParent({ path, atMs }: Departure, parent: Row): Departure | undefined {
  const wasCurrent = (version: Version): boolean => version.atMs < atMs && atMs <= version.untilMs
  const version = parent.past.find((version) => version.item.type === 'folder' && wasCurrent(version))

  const departure = version && departureOf(parent, lastOf(parent, version))
  return departure && { path: posix.dirname(path), ...departure }
}
