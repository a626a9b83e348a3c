// Moves stranded entries to their new name. An entry is stranded if a machine wrote it under the old name without
// knowing of a rename. The moves are ordinary edits, so every version of potluck merges them, and two machines that
// make the same move add the same content.
//
// The "renamer" is the state with the rename, and the "editor" is the concurrent one with the write. A row has the
// current entries (`live`) and the earlier versions (`past`) of one name. A dot identifies one write, and a state's
// version vector says which dots it has seen. The cases in which something else has taken the old path are in
// stranded-additions.ts and stranded-edits.ts.
import { posix } from 'node:path'
import { folderLimits } from '../limits.ts'
import type { Edit, EditOptions } from '../types.ts'
import type { DirectoriesDeps } from './directories.ts'
import { type Author, editState, repeatsOf } from './edits.ts'
import { hasSeen, isAmong, isSameContent, isSameDot, keyOfDot } from './entries.ts'
import { includes, joinStates } from './join.ts'
import type { Nodes } from './nodes.ts'
import { rowsAt } from './paths.ts'
import {
  type Departure,
  departureOf,
  destinationsOf,
  isDiscarded,
  isIntoTrash,
  isToBackup,
  lastOf,
  type Stranded,
  successorOf,
} from './renames.ts'
import { isShown } from './shown.ts'
import {
  type Move,
  movesOfAdded,
  movesOfUnwritten,
  type Replaced,
  replacedBefore,
  replacedIn,
  unseenMove,
} from './stranded-additions.ts'
import { editedBefore, editedIn, movesOfEdits, type StrandedEdit } from './stranded-edits.ts'
import { tagOf } from './tags.ts'
import type { Directory, Entry, Row, State, Vector } from './types.ts'

/** Supplies the author of the moves. Undefined on a machine that must not change the folder by itself. */
export type Mover = (() => Author) | undefined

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

  // Count no write as this disk's own, so that each deletion ends only the entry in its tag. Otherwise it would also
  // end an entry that has just been moved into that entry's place.
  const author: Author = { ...mover(), isMover: true, disk: { isFromDisk: () => false } }
  const cleaned = await editState(deps, moved, outdated, author)
  return cleaned.state
}

/** Applies edits, then moves stranded entries. The tags are from before the moves, which the disk has yet to make. */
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

  /** `a`, `b` and `both` are the directory in `one`, `other` and `joined`. */
  const compare = async (
    pathPrefix: string,
    { a, b, both }: Record<'a' | 'b' | 'both', Directory | undefined>,
    parent: { byOne?: Departure | undefined; byOther?: Departure | undefined },
  ): Promise<void> => {
    // Nothing is stranded in a directory that the join has left empty.
    if (!a || !b || !both?.items) return

    for await (const rows of nodes.differencesIn(a.names, b.names)) {
      for (const [name, left, right] of rows) {
        if (!left || !right) continue
        const path = pathPrefix + name
        const own = { row: left, vector: one.vector }
        const theirs = { row: right, vector: other.vector }

        // Each check runs twice, since either side may be the one that has renamed.
        const found = strandedIn(path, own, theirs) ?? strandedIn(path, theirs, own)
        if (found) findings.stranded.push(found)
        findings.outdated.push(...deletionsOfOutdated(path, own, theirs))
        edited.push(...editedIn(path, own, theirs, parent.byOne), ...editedIn(path, theirs, own, parent.byOther))

        const byOne = unseenMove(path, own, theirs)
        const byOther = unseenMove(path, theirs, own)
        if (byOne) replaced.push(...(await replacedIn(nodes, byOne, own, theirs)))
        if (byOther) replaced.push(...(await replacedIn(nodes, byOther, theirs, own)))

        if (!left.below || !right.below) continue
        const joinedRow = await nodes.row(both.names, name)
        await compare(`${path}/`, { a: left.below, b: right.below, both: joinedRow?.below }, { byOne, byOther })
      }
    }
  }

  await compare('', { a: one.top, b: other.top, both: joined.top }, {})
  return findings
}

function deletionsOfOutdated(path: string, one: Side, other: Side): Edit[] {
  const outdated = [...outdatedIn(one, other), ...outdatedIn(other, one)]
  return outdated.map((entry) => ({ path, before: tagAt(path, entry), now: undefined }))
}

/**
 * The renamer's entries that only duplicate a version which the editor has changed meanwhile. If they stayed, they
 * would become needless conflict copies.
 */
function outdatedIn(renamer: Side, editor: Side): Entry[] {
  const isEdited = (base: Entry): boolean => {
    const version = editor.row.past.find(({ dot }) => isSameDot(dot, base.dot))
    const last = version && lastOf(editor.row, version)
    return (
      last !== undefined &&
      editor.row.live.includes(last) &&
      !hasSeen(renamer.vector, last.dot) &&
      !isSameContent(last.item, base.item)
    )
  }
  return repeatsOf(renamer.row, isEdited).filter(({ dot }) => !hasSeen(editor.vector, dot))
}

/** What the editor has left stranded at a path: the contents of a departed directory, or an edit of a departed file. */
function strandedIn(path: string, renamer: Side, editor: Side): Stranded | undefined {
  const [last] = renamer.row.past
  if (!last || !isShown(editor.row)) return undefined

  if (last.item.type === 'folder') {
    const departure = isShown(renamer.row) ? undefined : departureOf(renamer.row, last)
    if (!departure || hasSeen(editor.vector, departure.by)) return undefined
    return { path, ...departure, base: undefined }
  }

  // For a file, look for a version that the two sides have ended differently: one by an edit, one by a rename.
  if (!renamer.row.live.every((entry) => isAmong(editor.row.live, entry))) return undefined
  for (const edited of editor.row.past) {
    const base = renamer.row.past.find(({ dot }) => isSameDot(dot, edited.dot))
    if (!base?.by || !edited.by || isSameDot(base.by, edited.by)) continue
    const successor = successorOf(editor.row, edited)
    if (!successor) continue

    // If the renamer has live entries here, a machine that does not follow renames may have merged the edit with the
    // rename. Then use the write that ended `base` itself.
    const departed = renamer.row.live.length > 0 ? base : lastOf(renamer.row, base)
    const departure = departureOf(renamer.row, departed)
    if (!departure) continue

    // If the editor knew of the rename, its live entries are a different file that reuses the old name.
    const writtenUnaware = hasSeen(editor.vector, departure.by) ? [] : editor.row.live
    const others = writtenUnaware.filter((entry) => !isAmong(renamer.row.live, entry))
    return {
      path,
      ...departure,
      base,
      entries: [lastOf(editor.row, successor), ...others],
      backup: departureOf(editor.row, edited),
    }
  }
  return undefined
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
  const withFilesMoved = await moveAll(deps, state, files, mover)
  return await moveAll(deps, withFilesMoved, directories, mover)
}

async function moveAll(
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
  for (const [{ path, base, entries }, { path: to, found }] of deepestFirst) {
    // Skip a target that is itself stranded or is inside the source. Two machines could otherwise move entries between
    // the two paths for ever.
    if (sources.has(to) || to.startsWith(`${path}/`)) continue
    // Do not follow a move to the trash. To the user it is a deletion, and a concurrent edit wins over a deletion.
    if (isIntoTrash(path, to)) continue
    if (base && isToBackup(path, to)) continue

    const { live, below } = rows.get(path)!
    if (base) {
      const files = live.filter((entry) => entry.item.type !== 'folder' && isAmong(entries ?? live, entry))
      const replaced = isSameContent(found.item, base.item) ? found : undefined
      moves.add(path, to, files, replaced)
    } else if (found.item.type === 'folder') {
      for await (const [end, row] of shownBelow(nodes, below)) {
        moves.add(path + end, to + end, await unignored(to + end, row.live))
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
 * Drops the entries that only seem to be a save with a backup. If the earlier file went to another directory under its
 * own name, as in a swap, the entries that took its path are an unrelated file.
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

/** Makes moves in one change, so that entries can trade places. Of several moves of one entry, the first counts. */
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
      // A second edit of the outdated entries would replace the first, instead of conflicting with it.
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

function tagAt(path: string, ...entries: Entry[]): string {
  return tagOf({ entries, row: path.slice(path.lastIndexOf('/') + 1) })
}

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
