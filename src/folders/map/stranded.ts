// Moves stranded entries to their new name. An entry is stranded if a machine wrote it under the old name without
// knowing of a rename. The moves are ordinary edits, so every version of potluck merges them, and two machines that
// make the same move add the same content.
//
// For example, one machine renames the file `a` to `b` while another edits `a`. The merged state has the old content at
// `b` and the edit at `a`. Moving the edit to `b` gives the result that both users expect.
//
// - The *renamer* is the state with the rename, and the *editor* is the concurrent state with the write.
// - A *row* has the current entries (`live`) and the earlier versions (`past`) of one name.
// - A *dot* identifies one write, and a state's version vector says which dots it has seen.
// - A version's `by` is the dot of the write that ended it: an edit, a rename or a deletion.
// - A *departure* is a rename or a deletion. The two look the same in the old row; `destinationsOf` tells them apart.
//
// If another file or directory has taken the old path, stranded-additions.ts and stranded-edits.ts work out the moves,
// and `moveAtOnce` makes them. All other cases are found by `strandedIn`, and moved by `followRenames`.
import { posix } from 'node:path'
import { folderLimits } from '../limits.ts'
import type { Edit, EditOptions } from '../types.ts'
import type { DirectoriesDeps } from './directories.ts'
import { isDiscarded, isIntoTrash, isToBackup } from './discarded-paths.ts'
import { type Author, editState, repeatsOf } from './edits.ts'
import { hasSeen, isAmong, isSameContent, isSameDot, keyOfDot } from './entries.ts'
import { includes, joinStates } from './join.ts'
import type { Nodes } from './nodes.ts'
import { rowsAt } from './paths.ts'
import { type Departure, departureOf, destinationsOf, lastOf, type Stranded, successorOf } from './renames.ts'
import { isShown } from './shown.ts'
import { type Move, movesOfAdded, type Replaced, replacedBefore, replacedIn, unseenMove } from './stranded-additions.ts'
import { movesOfEdits } from './stranded-edit-moves.ts'
import { editedBefore, editedIn, type StrandedEdit } from './stranded-edits.ts'
import { movesOfUnwritten } from './stranded-unwritten.ts'
import { tagOf } from './tags.ts'
import type { Directory, Entry, Row, State, Vector, Version } from './types.ts'

/** Supplies the author of the moves. Undefined on a machine that must not change the folder by itself. */
export type Mover = (() => Author) | undefined

/** The row of one name in one of the two states, with that state's version vector. */
interface Side {
  row: Row
  vector: Vector
}

interface Findings {
  /** Writes to a path that the other state has renamed. */
  stranded: Stranded[]
  /** The deletions of entries that would become needless conflict copies. */
  outdated: Edit[]
  /** Additions to a directory that has moved, and whose path another one has taken. */
  replaced: Replaced[]
  /** Edits of a file that has moved, and whose path another one has taken. */
  edited: StrandedEdit[]
}

/** Joins two states, then moves stranded entries if there is a `mover`. */
export async function joinAndFollow(deps: DirectoriesDeps, [one, other]: [State, State], mover: Mover): Promise<State> {
  const joined = await joinStates(deps, one, other)
  if (!mover || includes(one, other)) return joined

  const { nodes } = deps
  const { stranded, outdated, replaced, edited } = await strandedBetween(nodes, one, other, joined)
  const moves = [
    ...(await movesOfEdits(nodes, joined.top, edited)),
    ...(await movesOfAdded(nodes, joined.top, replaced)),
  ]
  const movedAtOnce = await moveAtOnce(deps, joined, moves, mover)
  const moved = await followRenames(deps, movedAtOnce, stranded, mover)
  if (outdated.length === 0) return moved

  // A deletion normally also ends what the author's own disk has written at the path. Here that could be an entry that
  // has just been moved there. So no write counts as this disk's own, and each deletion ends only the entry it names.
  const author: Author = { ...mover(), isMover: true, disk: { isFromDisk: () => false } }
  const cleaned = await editState(deps, moved, outdated, author)
  return cleaned.state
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
  const editedFiles = await editedBefore(nodes, states, edits)
  const editMoves = await movesOfEdits(nodes, top, editedFiles)
  const replaced = await replacedBefore(nodes, states, edits)
  const addedMoves = await movesOfAdded(nodes, top, replaced)
  const unwrittenMoves = isUnwritten ? await movesOfUnwritten(nodes, states, edits, isUnwritten) : []

  const moved = await moveAtOnce(deps, edited.state, [...editMoves, ...addedMoves, ...unwrittenMoves], mover)
  return { ...edited, state: await followRenames(deps, moved, edited.stranded, mover) }
}

/**
 * Finds the paths that one state renamed or deleted while the other wrote to them. This needs both original states,
 * since `joined` no longer shows it.
 */
async function strandedBetween(nodes: Nodes, one: State, other: State, joined: State): Promise<Findings> {
  const findings: Findings = { stranded: [], outdated: [], replaced: [], edited: [] }
  const { edited, replaced } = findings

  /** Compares one directory of the two states. `parentMoves` has the `unseenMove` of that directory by each state. */
  const compare = async (
    pathPrefix: string,
    { inOne, inOther, inJoined }: Record<'inOne' | 'inOther' | 'inJoined', Directory | undefined>,
    parentMoves: { byOne?: Departure | undefined; byOther?: Departure | undefined },
  ): Promise<void> => {
    // Nothing is stranded in a directory that the join has left empty.
    if (!inOne || !inOther || !inJoined?.items) return

    for await (const rows of nodes.differencesIn(inOne.names, inOther.names)) {
      for (const [name, oneRow, otherRow] of rows) {
        if (!oneRow || !otherRow) continue
        const path = pathPrefix + name
        const oneSide = { row: oneRow, vector: one.vector }
        const otherSide = { row: otherRow, vector: other.vector }

        // Each check runs twice, since either side may be the renamer.
        const found = strandedIn(path, oneSide, otherSide) ?? strandedIn(path, otherSide, oneSide)
        if (found) findings.stranded.push(found)
        findings.outdated.push(...deletionsOfOutdated(path, oneSide, otherSide))
        edited.push(...editedIn(path, oneSide, otherSide, parentMoves.byOne))
        edited.push(...editedIn(path, otherSide, oneSide, parentMoves.byOther))

        const byOne = unseenMove(path, oneSide, otherSide)
        const byOther = unseenMove(path, otherSide, oneSide)
        if (byOne) replaced.push(...(await replacedIn(nodes, byOne, oneSide, otherSide)))
        if (byOther) replaced.push(...(await replacedIn(nodes, byOther, otherSide, oneSide)))

        if (!oneRow.below || !otherRow.below) continue
        const joinedRow = await nodes.row(inJoined.names, name)
        const subdirectory = { inOne: oneRow.below, inOther: otherRow.below, inJoined: joinedRow?.below }
        await compare(`${path}/`, subdirectory, { byOne, byOther })
      }
    }
  }

  await compare('', { inOne: one.top, inOther: other.top, inJoined: joined.top }, {})
  return findings
}

function deletionsOfOutdated(path: string, one: Side, other: Side): Edit[] {
  const outdated = [...outdatedIn(one, other), ...outdatedIn(other, one)]
  return outdated.map((entry) => ({ path, before: tagAt(path, entry), now: undefined }))
}

/**
 * The renamer's entries that only repeat the content of a version which the editor has changed meanwhile. If they
 * stayed, the old content would become a needless conflict copy beside the edit.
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

/** What the editor has left stranded at a path: the contents of a departed directory, or an edit of a departed file. */
function strandedIn(path: string, renamer: Side, editor: Side): Stranded | undefined {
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
    const base = renamer.row.past.find(({ dot }) => isSameDot(dot, editorsBase.dot))
    if (!base?.by || !editorsBase.by || isSameDot(base.by, editorsBase.by)) continue

    const firstEdit = successorOf(editor.row, editorsBase)
    if (!firstEdit) continue

    const departure = departureOfBase(renamer.row, base)
    if (!departure) continue

    // The editor's other entries move too, unless it knew of the rename. Then they are a new file with the old name.
    const writtenUnaware = hasSeen(editor.vector, departure.by) ? [] : editor.row.live
    const others = writtenUnaware.filter((entry) => !isAmong(renamer.row.live, entry))
    const latestEdit = lastOf(editor.row, firstEdit)
    const backup = departureOf(editor.row, editorsBase)
    return { path, ...departure, base, entries: [latestEdit, ...others], backup }
  }
  return undefined
}

/** The write with which the renamer took the file away from its path, perhaps after editing it. */
function departureOfBase(renamerRow: Row, base: Version): ReturnType<typeof departureOf> {
  // Live entries here are the editor's, which a machine that does not follow renames may have merged with the rename.
  // They are not the renamer's edits, so use the write that ended `base` itself.
  if (renamerRow.live.length > 0) return departureOf(renamerRow, base)

  return departureOf(renamerRow, lastOf(renamerRow, base))
}

/**
 * The state with stranded entries moved to their new names. If the content at a new name has changed too, the two
 * contents become a conflict.
 */
export async function followRenames(
  deps: DirectoriesDeps,
  state: State,
  stranded: readonly Stranded[],
  mover: () => Author,
): Promise<State> {
  // Move files first, since a file's own rename may lead into a directory that has to be moved too.
  const { files = [], directories = [] } = Object.groupBy(stranded, ({ base }) => (base ? 'files' : 'directories'))
  const withFilesMoved = await moveToDestinations(deps, state, files, mover)
  return await moveToDestinations(deps, withFilesMoved, directories, mover)
}

/** Finds where each stranded file or directory has gone, and moves the entries at its old path there. */
async function moveToDestinations(
  deps: DirectoriesDeps,
  state: State,
  stranded: readonly Stranded[],
  mover: () => Author,
): Promise<State> {
  if (stranded.length === 0) return state

  const { nodes } = deps
  const rows = await rowsAt(nodes, state.top, new Set(stranded.map(({ path }) => path)))
  const stillThere = stranded.filter((each) => isStillThere(each, rows.get(each.path)))
  const remaining = await withoutUnrelated(nodes, state.top, stillThere)

  const sources = new Set(remaining.map(({ path }) => path))
  const unignored = unignoredIn(deps, state)
  const moves = new MoveEdits()

  // A directory's own rename takes precedence over the rename of an ancestor.
  const destinations = await destinationsOf(nodes, state.top, remaining)
  const deepestFirst = [...destinations].sort(([a], [b]) => b.path.length - a.path.length)
  for (const [source, destination] of deepestFirst) {
    const { path, base, entries } = source
    const { path: to, found: renamed } = destination

    // Skip a target that is itself stranded or is inside the source. Two machines could otherwise move entries between
    // the two paths for ever.
    if (sources.has(to) || to.startsWith(`${path}/`)) continue
    // Do not follow a move to the trash. To the user it is a deletion, and a concurrent edit wins over a deletion.
    if (isIntoTrash(path, to)) continue
    // Nor follow a file to a backup name such as `a~`. That move is only part of saving the file.
    if (base && isToBackup(path, to)) continue

    const { live, below } = rows.get(path)!
    if (base) {
      // The edit replaces the renamed file if that still has the old content. Otherwise the two become a conflict.
      const files = live.filter((entry) => entry.item.type !== 'folder' && isAmong(entries ?? live, entry))
      const replaced = isSameContent(renamed.item, base.item) ? renamed : undefined
      moves.add(path, to, files, replaced)
    } else if (renamed.item.type === 'folder') {
      for await (const [subpath, row] of shownBelow(nodes, below)) {
        moves.add(path + subpath, to + subpath, await unignored(to + subpath, row.live))
      }
    }
  }

  if (moves.edits.length === 0) return state
  const edited = await editState(deps, state, moves.edits, { ...mover(), isMover: true })
  return edited.state
}

/** True if the row at a stranded path still has something to move. Only a stranded file has a `base`. */
function isStillThere({ base, entries }: Stranded, row: Row | undefined): boolean {
  if (!row || !isShown(row)) return false
  if (!base) return row.live.length === 0
  return row.live.some((entry) => isAmong(entries ?? row.live, entry))
}

/** Collects the edits that move entries. Only the first move of each path counts. */
class MoveEdits {
  readonly edits: Edit[] = []
  readonly #movedPaths = new Set<string>()
  readonly #filledTargets = new Set<string>()

  /** `replaced` is the unedited content at the target. Only the first entry that arrives there replaces it. */
  add(path: string, to: string, entries: readonly Entry[], replaced?: Entry): void {
    if (this.#movedPaths.has(path) || to.split('/').length > folderLimits.levelsMax) return
    this.#movedPaths.add(path)

    for (const entry of entries) {
      const tag = tagAt(path, entry)
      const before = replaced && !this.#filledTargets.has(to) ? tagAt(to, replaced) : undefined
      this.#filledTargets.add(to)

      const copyOfMs = entry.isCopy ? entry.atMs : undefined
      this.edits.push({ path, before: tag, now: undefined })
      this.edits.push({ path: to, before, now: entry.item, copyOfMs, from: { path, tag } })
    }
  }
}

/**
 * Some programs save `a` by renaming it to `a~` and writing a new `a`. The new file counts as an edit of the old one,
 * and `Stranded.backup` is that rename. But if the old file went to another directory under its own name, as in a swap,
 * it was no backup, and the new file is unrelated to it. This drops those cases.
 */
async function withoutUnrelated(
  nodes: Nodes,
  top: Directory | undefined,
  all: readonly Stranded[],
): Promise<Stranded[]> {
  const related = new Set(all)
  const backups = all.flatMap((stranded) =>
    stranded.backup ? [{ ...stranded.backup, path: stranded.path, stranded }] : [],
  )

  for (const [{ path, stranded }, { path: to }] of await destinationsOf(nodes, top, backups)) {
    const keepsName = posix.basename(path) === posix.basename(to)
    if (keepsName && !isDiscarded(path, to)) related.delete(stranded)
  }
  return [...related]
}

/**
 * Makes moves whose destinations are already known. All removals come before all additions, so that entries can trade
 * places. Of several moves of one entry, the first counts.
 */
async function moveAtOnce(
  deps: DirectoriesDeps,
  state: State,
  moves: readonly Move[],
  mover: () => Author,
): Promise<State> {
  const removals: Edit[] = []
  const additions: Edit[] = []
  const unignored = unignoredIn(deps, state)
  const moved = new Set<string>()
  const filledTargets = new Set<string>()

  for (const { path, to, entries, outdated = [] } of moves) {
    if (to.split('/').length > folderLimits.levelsMax) continue
    for (const entry of await unignored(to, entries)) {
      if (moved.has(keyOfDot(entry.dot))) continue
      moved.add(keyOfDot(entry.dot))

      const tag = tagAt(path, entry)
      const copyOfMs = entry.isCopy ? entry.atMs : undefined
      // Only the first entry that arrives replaces the unedited content at `to`. Later ones conflict with the first.
      const before = outdated.length > 0 && !filledTargets.has(to) ? tagAt(to, ...outdated) : undefined
      if (before) filledTargets.add(to)
      removals.push({ path, before: tag, now: undefined })
      // Write the entry even if the new path has an equal one, which another machine may be moving away.
      additions.push({ path: to, before, now: entry.item, copyOfMs, from: { path, tag }, isDistinct: true })
    }
  }

  if (removals.length === 0) return state
  const edited = await editState(deps, state, [...removals, ...additions], { ...mover(), isMover: true })
  return edited.state
}

/** Returns a filter for the entries that would not be ignored at the path `to`. It reads the rules on first use. */
function unignoredIn(
  { readRules }: DirectoriesDeps,
  state: State,
): (to: string, entries: readonly Entry[]) => Promise<Entry[]> {
  let ignores: ((path: string, isFolder: boolean) => boolean) | undefined
  return async (to, entries) => {
    ignores ??= await readRules?.(state)
    return entries.filter(({ item }) => !ignores?.(to, item.type === 'folder'))
  }
}

/** The tag by which an edit of `path` names the entries that it replaces or deletes. */
function tagAt(path: string, ...entries: Entry[]): string {
  return tagOf({ entries, row: path.slice(path.lastIndexOf('/') + 1) })
}

/** The rows with live entries at any depth below a directory, each with a relative path such as `/sub/name`. */
async function* shownBelow(
  nodes: Nodes,
  directory: Directory | undefined,
  pathPrefix = '',
): AsyncGenerator<[string, Row]> {
  const root = directory?.items ? directory.names : undefined
  for await (const rows of nodes.groups(root)) {
    for (const [name, row] of rows) {
      if (row.live.length > 0) yield [`${pathPrefix}/${name}`, row]
      yield* shownBelow(nodes, row.below, `${pathPrefix}/${name}`)
    }
  }
}
