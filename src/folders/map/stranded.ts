// Moves stranded entries to their new name. An entry is stranded if a machine wrote it under the old name without
// knowing of a rename. The moves are ordinary edits, so every version of potluck merges them, and two machines that
// make the same move add the same content.
//
// For example, one machine renames the file `a` to `b` while another edits `a`. The merged state has the old content at
// `b` and the edit at `a`. Moving the edit to `b` gives the result that both users expect.
//
// There are two kinds of cases:
// - The old path is vacant, as above. follow-renames.ts finds the new name, and moves the entries there.
// - Another file or directory has taken the old path. The functions `movesOf…` work out which entries belong to the one
//   that has left, and `moveAtOnce` moves them.
//
// Afterwards, guests' uploads leave the names that they contest with members (upload-conflicts.ts).
import type { Edit, EditOptions } from '../types.ts'
import type { DirectoriesDeps } from './directories.ts'
import { type Author, editState } from './edits.ts'
import { followRenames } from './follow-renames.ts'
import { includes, joinStates } from './join.ts'
import { moveAtOnce } from './move-edits.ts'
import { additionsInEdits, movesOfAdded } from './stranded-additions.ts'
import { movesOfEdits } from './stranded-edit-moves.ts'
import { editedBefore } from './stranded-edits.ts'
import { strandedBetween } from './stranded-search.ts'
import { movesOfUnwritten } from './stranded-unwritten.ts'
import type { State } from './types.ts'
import { movesOfUploads } from './upload-conflicts.ts'

/** Supplies the author of the moves. Undefined on a machine that must not change the folder by itself. */
export type Mover = (() => Author) | undefined

/** Joins two states, then moves stranded entries if there is a `mover`. */
export async function joinAndFollow(deps: DirectoriesDeps, [one, other]: [State, State], mover: Mover): Promise<State> {
  const joined = await joinStates(deps, one, other)
  if (!mover || includes(one, other)) return joined

  const { nodes } = deps
  const { stranded, outdated, additionsToReplaced, editsOfReplaced } = await strandedBetween(nodes, one, other, joined)
  const editMoves = await movesOfEdits(nodes, joined.top, editsOfReplaced)
  const addedMoves = await movesOfAdded(nodes, joined.top, additionsToReplaced)

  const movedAtOnce = await moveAtOnce(deps, joined, [...editMoves, ...addedMoves], mover)
  const moved = await followRenames(deps, movedAtOnce, stranded, mover)
  if (outdated.length === 0) return await moveUploads(deps, one, moved, mover)

  // A deletion normally also ends what the author's own disk has written at the path. Here that could be an entry that
  // has just been moved there. So no write counts as this disk's own, and each deletion ends only the entry it names.
  const author: Author = { ...mover(), isMover: true, disk: { isFromDisk: () => false } }
  const cleaned = await editState(deps, moved, outdated, author)
  return await moveUploads(deps, one, cleaned.state, mover)
}

/**
 * Applies edits, then moves stranded entries. The returned tags identify the edited entries as they were before the
 * moves, because the files on the disk have not been moved yet.
 */
export async function editAndFollow(
  deps: DirectoriesDeps,
  state: State,
  edits: readonly Edit[],
  { author, mover, isUnwritten }: { author: Author; mover: Mover } & Pick<EditOptions, 'isUnwritten'>,
): Promise<{ state: State; tags: (string | undefined)[] }> {
  const edited = await editState(deps, state, edits, author)
  if (!mover) return edited

  const states = { before: state, after: edited.state }
  const { nodes } = deps
  const { top } = edited.state

  // The disk may lag behind the state: it may have edited a file, or added to a directory, that was already replaced.
  const editsOfReplaced = await editedBefore(nodes, states, edits)
  const editMoves = await movesOfEdits(nodes, top, editsOfReplaced)
  const additionsToReplaced = await additionsInEdits(nodes, states, edits)
  const addedMoves = await movesOfAdded(nodes, top, additionsToReplaced)

  // If the edits replace a directory, its files that the disk has yet to write follow it.
  const unwrittenMoves = isUnwritten ? await movesOfUnwritten(nodes, states, edits, isUnwritten) : []

  const moved = await moveAtOnce(deps, edited.state, [...editMoves, ...addedMoves, ...unwrittenMoves], mover)
  const followed = await followRenames(deps, moved, edited.stranded, mover)
  return { ...edited, state: await moveUploads(deps, state, followed, mover) }
}

async function moveUploads(deps: DirectoriesDeps, before: State, now: State, mover: () => Author): Promise<State> {
  return await moveAtOnce(deps, now, await movesOfUploads(deps.nodes, before.top, now.top), mover)
}
