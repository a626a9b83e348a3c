// Compares the rows that two concurrent states have for one path, to decide whether a write there is stranded by a
// rename (see stranded.ts). Pure.
//
// - The *renamer* is the state with the rename, and the *editor* is the state with the write.
// - A *row* has the current entries (`live`) and the earlier versions (`past`) of one name.
// - A *dot* identifies one write, and a state's version vector says which dots it has seen.
// - A version's `by` is the dot of the write that ended it: an edit, a rename or a deletion.
// - A *departure* is a rename or a deletion. The two look the same in the old row.
import type { Edit } from '../types.ts'
import { repeatsOf } from './edits.ts'
import { hasSeen, isAmong, isSameContent, isSameDot, type Side } from './entries.ts'
import { tagAt } from './move-edits.ts'
import { departureOf, lastOf, type Stranded, successorOf } from './renames.ts'
import { isShown } from './shown.ts'
import type { Entry, Row, Version } from './types.ts'

/** What the editor has left stranded at a path: the contents of a departed directory, or an edit of a departed file. */
export function strandedIn(path: string, renamer: Side, editor: Side): Stranded | undefined {
  const [lastEnded] = renamer.row.past
  if (!lastEnded || !isShown(editor.row)) return undefined

  if (lastEnded.item.type === 'folder') return strandedDirectory(path, renamer, editor, lastEnded)
  return strandedFile(path, renamer, editor)
}

/** A directory is stranded if it has left the path in the renamer's state, and the editor does not know that. */
function strandedDirectory(path: string, renamer: Side, editor: Side, directory: Version): Stranded | undefined {
  if (isShown(renamer.row)) return undefined

  const departure = departureOf(renamer.row, directory)
  if (!departure || hasSeen(editor.vector, departure.by)) return undefined
  return { path, ...departure, base: undefined }
}

/**
 * A file is stranded if the two sides have ended the same version, the *base*, in different ways. In these rows of `a`,
 * the base 3 was renamed by the write 7 and edited by the write 9, so the entry 9 is stranded:
 *
 *   renamer:  live []            past [{ dot: 3, by: 7 }]
 *   editor:   live [{ dot: 9 }]  past [{ dot: 3, by: 9 }]
 */
function strandedFile(path: string, renamer: Side, editor: Side): Stranded | undefined {
  // If the renamer has put another file at the path, stranded-edits.ts decides whether the edit moves.
  const hasOtherFile = renamer.row.live.some((entry) => !isAmong(editor.row.live, entry))
  if (hasOtherFile) return undefined

  for (const editorsBase of editor.row.past) {
    const stranded = strandedEditOf(path, renamer, editor, editorsBase)
    if (stranded) return stranded
  }
  return undefined
}

/** Checks one of the editor's earlier versions: did the editor replace it, while the renamer took it away? */
function strandedEditOf(path: string, renamer: Side, editor: Side, editorsBase: Version): Stranded | undefined {
  const base = renamer.row.past.find(({ dot }) => isSameDot(dot, editorsBase.dot))
  if (!base?.by || !editorsBase.by) return undefined

  const wasEndedBySameWrite = isSameDot(base.by, editorsBase.by)
  if (wasEndedBySameWrite) return undefined

  const firstEdit = successorOf(editor.row, editorsBase)
  if (!firstEdit) return undefined

  const departure = departureOfBase(renamer.row, base)
  if (!departure) return undefined

  // The editor's other entries move too, unless it knew of the rename. Then they are a new file with the old name.
  const writtenUnaware = hasSeen(editor.vector, departure.by) ? [] : editor.row.live
  const others = writtenUnaware.filter((entry) => !isAmong(renamer.row.live, entry))
  const latestEdit = lastOf(editor.row, firstEdit)

  // This is set if the editor saved the file by renaming it, as from `a` to `a~`, and writing a new `a`.
  const backup = departureOf(editor.row, editorsBase)
  return { path, ...departure, base, entries: [latestEdit, ...others], backup }
}

/** The write with which the renamer took the file away from its path, perhaps after editing it. */
function departureOfBase(renamerRow: Row, base: Version): ReturnType<typeof departureOf> {
  // The renamer's row can have live entries only if it has merged the editor's, without moving them.
  const hasEditorsEntries = renamerRow.live.length > 0
  const renamersLastVersion = hasEditorsEntries ? base : lastOf(renamerRow, base)
  return departureOf(renamerRow, renamersLastVersion)
}

/** The edits that delete the outdated entries of both sides. */
export function deletionsOfOutdated(path: string, one: Side, other: Side): Edit[] {
  const outdated = [...outdatedIn(one, other), ...outdatedIn(other, one)]
  return outdated.map((entry) => ({ path, before: tagAt(path, entry), now: undefined }))
}

/**
 * The renamer's entries that would become needless conflict copies. For example, the renamer has replaced the version 3
 * by an entry 7 with the same content, while the editor has really changed it. The entry 7 is then outdated.
 */
function outdatedIn(renamer: Side, editor: Side): Entry[] {
  const isChangedByEditor = (base: Entry): boolean => {
    const editorsBase = editor.row.past.find(({ dot }) => isSameDot(dot, base.dot))
    if (!editorsBase) return false

    const latestEdit = lastOf(editor.row, editorsBase)
    const isLive = editor.row.live.includes(latestEdit)
    return isLive && !hasSeen(renamer.vector, latestEdit.dot) && !isSameContent(latestEdit.item, base.item)
  }

  const repeats = repeatsOf(renamer.row, isChangedByEditor)
  return repeats.filter(({ dot }) => !hasSeen(editor.vector, dot))
}
