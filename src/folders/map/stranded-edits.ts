// A replaced file has moved with its directory, and an unrelated file has taken its path. A concurrent edit of it
// follows the file's own rename. If the directory did not move, the edit stays: editors save by renaming the old file
// and writing a new one, and then the new file is the one that was edited.
//
// The "renamer" is the state that has moved the file, and the "editor" is a concurrent one that has edited it. A row
// has the current entries (`live`) and the earlier versions (`past`) of one name. A dot identifies one write, and a
// `Departure` is the write that took a version from its path.
import { posix } from 'node:path'
import type { Edit } from '../types.ts'
import { emptyRow, hasSeen, isAmong, isSameContent, isSameDot, keyOfDot, type Side } from './entries.ts'
import { traceDirectories } from './moved-directories.ts'
import type { Nodes } from './nodes.ts'
import { rowsAt } from './paths.ts'
import { type Departure, departureOf, destinationsOf, isDiscarded, lastOf } from './renames.ts'
import { type Move, movesOfAdded, type Replaced, type Transition } from './stranded-additions.ts'
import { parseTag } from './tags.ts'
import type { Directory, Entry, Row, Version } from './types.ts'

/** An edit of a file that has left its path. */
export interface StrandedEdit extends Departure {
  /** The version that was edited. Undefined if the edit conflicts with the version that has left. */
  base: Entry | undefined
  entry: Entry
  /** The move of its directory, if the editor is known not to have seen it. */
  parent?: Departure | undefined
}

/** A file of the editor that the renamer has taken out of its row by a write of its own. */
interface Fork extends Departure {
  base: Entry | undefined
  /** The editor's latest entry or version of the file. */
  last: Entry | Version
}

/**
 * Finds the edits in the state `editor` of files that have left `path` in the state `renamer`. `parent` is the move of
 * their directory, if the editor has not seen it.
 */
export function editedIn(path: string, renamer: Side, editor: Side, parent: Departure | undefined): StrandedEdit[] {
  const hasLeft = renamer.row.past.length > 0
  const isReplaced = renamer.row.live.length > 0 || parent !== undefined
  if (!hasLeft || !isReplaced) return []

  const isNew = ({ dot }: Entry): boolean => !hasSeen(renamer.vector, dot)
  // The renamer has the edit too if a machine that does not follow renames has merged the two.
  const entries = editor.row.live.filter(
    (entry) => entry.item.type !== 'folder' && (isNew(entry) || isAmong(renamer.row.live, entry)),
  )
  if (entries.length === 0) return []

  const forks = forksIn(path, renamer.row, editor.row)
  // Some entries continue no version: one that was saved by a rename, and the second of two conflicting edits. They
  // belong to the file that left when its directory did.
  const movedWithParent = parent && forks.find(({ by, atMs }) => atMs >= parent.atMs && !hasSeen(editor.vector, by))

  const edits: StrandedEdit[] = []
  for (const entry of entries) {
    let fork = forks.find(({ last }) => last === entry)
    if (isNew(entry)) fork ??= movedWithParent
    if (fork) edits.push({ ...fork, entry, parent })
  }
  return edits
}

/** The files that have left the renamer's row, while the editor has kept them or ended them by another write. */
function forksIn(path: string, ofRenamer: Row, ofEditor: Row): Fork[] {
  const ended = new Map(ofRenamer.past.map((version) => [keyOfDot(version.dot), version]))
  const entries: (Entry & Partial<Version>)[] = [...ofEditor.live, ...ofEditor.past]

  const forks: Fork[] = []
  for (const entry of entries) {
    const version = ended.get(keyOfDot(entry.dot))
    if (!version?.by || version.item.type === 'folder') continue

    const hasEndedAlike = entry.by !== undefined && isSameDot(entry.by, version.by)
    if (hasEndedAlike) continue

    const departure = departureOf(ofRenamer, lastOf(ofRenamer, version))
    if (departure) forks.push({ path, ...departure, base: entry.by && version, last: lastOf(ofEditor, entry) })
  }
  return forks
}

/** Finds the edits of files that had left their paths in the state `before`, but not yet on the editing disk. */
export async function editedBefore(
  nodes: Nodes,
  { before, after }: Transition,
  edits: readonly Edit[],
): Promise<StrandedEdit[]> {
  const fileEdits = edits.filter(
    ({ before: tag, now, isDistinct }) => tag && now && now.type !== 'folder' && !isDistinct,
  )
  const rows = await rowsAt(nodes, before.top, new Set(fileEdits.map(({ path }) => path)))

  const departed: Omit<StrandedEdit, 'entry'>[] = []
  for (const { path, before: tag } of fileEdits) {
    const row = rows.get(path)
    if (!row) continue

    const base = endedFile(row, parseTag(tag!).dots)
    const departure = base && departureOf(row, lastOf(row, base))
    if (departure) departed.push({ path, ...departure, base })
  }

  const written = await rowsAt(nodes, after.top, new Set(departed.map(({ path }) => path)))

  const stranded: StrandedEdit[] = []
  for (const file of departed) {
    const entry = written.get(file.path)?.live.find(({ dot }) => !hasSeen(before.vector, dot))
    if (entry) stranded.push({ ...file, entry })
  }
  return stranded
}

/** The version of a file with one of these dots, unless such a file is still live. */
function endedFile({ live, past }: Row, dots: ReadonlySet<string>): Version | undefined {
  const isThatFile = ({ dot, item }: Entry): boolean => item.type !== 'folder' && dots.has(keyOfDot(dot))
  return live.some(isThatFile) ? undefined : past.find(isThatFile)
}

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
  const isCarried = await carriedTest(nodes, top, candidates, parentOf)
  const destinations = await destinationsOf(nodes, top, candidates)
  const byDot = new Map(candidates.map((edit) => [keyOfDot(edit.entry.dot), edit]))

  const moves: Move[] = []
  for (const [edit, { path: to, row, found }] of destinations) {
    const { path, base, entry } = edit
    if (!isCarried(edit, to) || found.item.type === 'folder' || isDiscarded(path, to)) continue

    // Two edits that follow each other would only trade places. Move one only if it alone has missed a move.
    const opposingEdit = byDot.get(keyOfDot(found.dot))
    if (opposingEdit && (opposingEdit.parent || !edit.parent)) continue

    const outdated = row.live.filter(({ item }) => base && isSameContent(item, base.item))
    moves.push({ path, to, entries: [entry], outdated })
  }

  // An edit wins over the deletion of its file, and then follows the directory as a new file does.
  const revived: Replaced[] = []
  for (const edit of candidates) {
    if (destinations.has(edit)) continue

    const parent = edit.parent ?? moveOfParent(edit, parentOf(edit))
    if (parent) revived.push({ ...parent, added: new Map([[edit.path, [edit.entry]]]) })
  }

  return [...moves, ...(await movesOfAdded(nodes, top, revived))]
}

/** Returns a test of whether the file of one of `edits` went to the path `to` because its directory was moved. */
async function carriedTest(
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
