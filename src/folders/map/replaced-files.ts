// A replaced file has moved with its directory, and an unrelated file has taken its path. A concurrent edit of it
// follows the file's own rename. If the directory did not move, the edit stays: editors save by renaming the old file
// and writing a new one, and then the new file is the one that was edited.
import { posix } from 'node:path'
import type { Edit } from '../types.ts'
import { emptyRow, hasSeen, isAmong, isSameContent, isSameDot, keyOfDot, type Side } from './entries.ts'
import { traceDirectories } from './moved-directories.ts'
import type { Nodes } from './nodes.ts'
import { rowsAt } from './paths.ts'
import { type Departure, departureOf, destinationsOf, isDiscarded, lastOf } from './renames.ts'
import { type Move, movesOfAdded } from './replaced-directories.ts'
import { parseTag } from './tags.ts'
import type { Directory, Entry, Row, State, Version } from './types.ts'

/** An edit of a file that has left its path. */
export interface StrandedEdit extends Departure {
  /** The version that was edited. Undefined if the edit conflicts with the version that has left. */
  base: Entry | undefined
  entry: Entry
  /** The move of its directory, if the editor is known not to have seen it. */
  parent?: Departure | undefined
}

/**
 * Finds the edits in the state `editor` of files that have left `path` in the state `renamer`. `parent` is the move of
 * their directory, if the editor has not seen it.
 */
export function editedIn(path: string, renamer: Side, editor: Side, parent: Departure | undefined): StrandedEdit[] {
  if (renamer.row.past.length === 0 || (renamer.row.live.length === 0 && !parent)) return []
  const isNew = ({ dot }: Entry): boolean => !hasSeen(renamer.vector, dot)
  // The renamer has the edit too if a machine that does not follow renames has merged the two.
  const entries = editor.row.live.filter(
    (one) => one.item.type !== 'folder' && (isNew(one) || isAmong(renamer.row.live, one)),
  )
  if (entries.length === 0) return []
  const ended = new Map(renamer.row.past.map((version) => [keyOfDot(version.dot), version]))
  // The editor's entries and versions that the renamer has taken out of the row by writes of its own.
  const forks = [...editor.row.live, ...editor.row.past].flatMap((one: Entry & Partial<Version>) => {
    const version = ended.get(keyOfDot(one.dot))
    if (!version?.by || version.item.type === 'folder' || (one.by && isSameDot(one.by, version.by))) return []
    const departure = departureOf(renamer.row, lastOf(renamer.row, version))
    return departure ? [{ path, ...departure, base: one.by && version, last: lastOf(editor.row, one) }] : []
  })
  // No version leads to an entry that was saved by a rename, or to the second of two conflicting edits.
  const carried = parent && forks.find(({ by, atMs }) => atMs >= parent.atMs && !hasSeen(editor.vector, by))
  return entries.flatMap((entry) => {
    const fork = forks.find(({ last }) => last === entry) ?? (isNew(entry) ? carried : undefined)
    return fork ? [{ ...fork, entry, parent }] : []
  })
}

/** Finds the edits of files that had left their paths in the state `before`, but not yet on the editing disk. */
export async function editedBefore(
  nodes: Nodes,
  { before, after }: { before: State; after: State },
  edits: readonly Edit[],
): Promise<StrandedEdit[]> {
  const saves = edits.filter(({ before: tag, now, isDistinct }) => tag && now && now.type !== 'folder' && !isDistinct)
  const rows = await rowsAt(nodes, before.top, new Set(saves.map(({ path }) => path)))
  const departed = saves.flatMap(({ path, before: tag }) => {
    const row = rows.get(path)
    const base = row && endedFile(row, parseTag(tag!).dots)
    const departure = base && departureOf(row!, lastOf(row!, base))
    return departure ? [{ path, ...departure, base }] : []
  })
  const written = await rowsAt(nodes, after.top, new Set(departed.map(({ path }) => path)))
  return departed.flatMap((one) => {
    const entry = written.get(one.path)?.live.find(({ dot }) => !hasSeen(before.vector, dot))
    return entry ? [{ ...one, entry }] : []
  })
}

function endedFile({ live, past }: Row, dots: ReadonlySet<string>): Version | undefined {
  const isMeant = ({ dot, item }: Entry): boolean => item.type !== 'folder' && dots.has(keyOfDot(dot))
  return live.some(isMeant) ? undefined : past.find(isMeant)
}

/** The moves of those edits whose files left their paths together with their directories. */
export async function movesOfEdits(
  nodes: Nodes,
  top: Directory | undefined,
  edits: readonly StrandedEdit[],
): Promise<Move[]> {
  const parents = await rowsAt(nodes, top, new Set(edits.map(({ path }) => posix.dirname(path))))
  const parentOf = ({ path }: Departure): Row => parents.get(posix.dirname(path)) ?? emptyRow
  const leftWithParent = (edit: Departure): boolean =>
    parentOf(edit).past.some(({ untilMs, by }) => untilMs === edit.atMs && by?.writer === edit.by.writer)
  const candidates = edits.filter((edit) => parentOf(edit).live.length > 0 && parentOf(edit).past.length > 0)
  // An earlier edit may have followed the directory in a change of its own, so compare where the two have gone.
  const uncertain = candidates.filter((edit) => !leftWithParent(edit)).map(({ path }) => posix.dirname(path))
  const traces = Map.groupBy(await traceDirectories(nodes, top, uncertain), ({ from }) => from)
  const destinations = await destinationsOf(nodes, top, candidates)
  const byDot = new Map(candidates.map((edit) => [keyOfDot(edit.entry.dot), edit]))
  const moves = [...destinations].flatMap(([edit, { path: to, row, found }]) => {
    const { path, base, entry } = edit
    const isCarried =
      leftWithParent(edit) || traces.get(posix.dirname(path))?.some((one) => one.to === posix.dirname(to))
    if (!isCarried || found.item.type === 'folder' || isDiscarded(path, to)) return []
    // Two edits that follow each other would only trade places. Move one only if it alone has missed a move.
    const other = byDot.get(keyOfDot(found.dot))
    if (other && (other.parent || !edit.parent)) return []
    const outdated = row.live.filter(({ item }) => base && isSameContent(item, base.item))
    return [{ path, to, entries: [entry], outdated }]
  })
  // An edit wins over the deletion of its file, and then follows the directory as a new file does.
  const revived = candidates.flatMap((edit) => {
    const parent = destinations.has(edit) ? undefined : (edit.parent ?? moveOfParent(edit, parentOf(edit)))
    return parent ? [{ ...parent, added: new Map([[edit.path, [edit.entry]]]) }] : []
  })
  return [...moves, ...(await movesOfAdded(nodes, top, revived))]
}

/** The move of the directory that contained a file until the file's departure. */
function moveOfParent({ path, atMs }: Departure, parent: Row): Departure | undefined {
  const version = parent.past.find((one) => one.item.type === 'folder' && one.atMs < atMs && atMs <= one.untilMs)
  const departure = version && departureOf(parent, lastOf(parent, version))
  return departure && { path: posix.dirname(path), ...departure }
}
