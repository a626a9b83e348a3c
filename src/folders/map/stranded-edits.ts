// Finds edits that are *stranded*: they were written to a path from which another machine had moved the file. For
// example, one machine (the *renamer*) moves `docs` to `old` and creates a new `docs/a.txt`, while another (the
// *editor*) edits the original `docs/a.txt`. That edit belongs in `old/a.txt`; stranded-edit-moves.ts takes it there.
//
// A row has the current entries (`live`) and the earlier versions (`past`) of one name. A dot identifies one write. A
// version's `by` is the write that ended it, and a `Departure` is a write that renamed or deleted it.
import type { Edit } from '../types.ts'
import { hasSeen, isAmong, isSameDot, keyOfDot, type Side } from './entries.ts'
import type { Nodes } from './nodes.ts'
import { rowsAt } from './paths.ts'
import { type Departure, departureOf, lastOf } from './renames.ts'
import type { Transition } from './stranded-additions.ts'
import { parseTag } from './tags.ts'
import type { Entry, Row, Version } from './types.ts'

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
  const hasEarlierVersions = renamer.row.past.length > 0
  const mayBeReplaced = renamer.row.live.length > 0 || parent !== undefined
  if (!hasEarlierVersions || !mayBeReplaced) return []

  const isNew = ({ dot }: Entry): boolean => !hasSeen(renamer.vector, dot)
  // The renamer has the edit too if a machine that does not follow renames has merged the two.
  const entries = editor.row.live.filter(
    (entry) => entry.item.type !== 'folder' && (isNew(entry) || isAmong(renamer.row.live, entry)),
  )
  if (entries.length === 0) return []

  const forks = forksIn(path, renamer.row, editor.row)
  // Some entries cannot be traced back to a version: a file that was saved by renaming another over it, and the second
  // of two conflicting edits. Such an entry is taken as an edit of the file that left together with the directory.
  const movedWithParent = parent && forks.find(({ by, atMs }) => atMs >= parent.atMs && !hasSeen(editor.vector, by))

  const edits: StrandedEdit[] = []
  for (const entry of entries) {
    let fork = forks.find(({ last }) => last === entry)
    if (isNew(entry)) fork ??= movedWithParent
    if (fork) edits.push({ ...fork, entry, parent })
  }
  return edits
}

/** The files that the renamer has renamed or deleted, and that the editor has kept or changed in another way. */
function forksIn(path: string, ofRenamer: Row, ofEditor: Row): Fork[] {
  const endedByRenamer = new Map(ofRenamer.past.map((version) => [keyOfDot(version.dot), version]))
  const entries: (Entry | Version)[] = [...ofEditor.live, ...ofEditor.past]

  const forks: Fork[] = []
  for (const entry of entries) {
    const version = endedByRenamer.get(keyOfDot(entry.dot))
    if (!version?.by || version.item.type === 'folder') continue

    // If the same write has ended the version in both states, they agree about it.
    const editorsWrite = 'by' in entry ? entry.by : undefined
    if (editorsWrite && isSameDot(editorsWrite, version.by)) continue

    const departure = departureOf(ofRenamer, lastOf(ofRenamer, version))
    if (!departure) continue

    const base = editorsWrite ? version : undefined
    forks.push({ path, ...departure, base, last: lastOf(ofEditor, entry) })
  }
  return forks
}

/** Finds the edits of files that had left their paths in the state `before`, but not yet on the editing disk. */
export async function editedBefore(
  nodes: Nodes,
  { before, after }: Transition,
  edits: readonly Edit[],
): Promise<StrandedEdit[]> {
  const fileEdits = edits.filter(changesExistingFile)
  const rows = await rowsAt(nodes, before.top, new Set(fileEdits.map(({ path }) => path)))

  const departed: Omit<StrandedEdit, 'entry'>[] = []
  for (const edit of fileEdits) {
    const { path } = edit
    const row = rows.get(path)
    if (!row) continue

    // The edit's tag lists the dots of the version that the disk had.
    const base = endedFile(row, parseTag(edit.before!).dots)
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

function changesExistingFile({ before, now, isDistinct }: Edit): boolean {
  if (!before || !now) return false
  return now.type !== 'folder' && !isDistinct
}

/** The version of a file with one of these dots, unless such a file is still live. */
function endedFile({ live, past }: Row, dots: ReadonlySet<string>): Version | undefined {
  const isThatFile = ({ dot, item }: Entry): boolean => item.type !== 'folder' && dots.has(keyOfDot(dot))
  return live.some(isThatFile) ? undefined : past.find(isThatFile)
}
