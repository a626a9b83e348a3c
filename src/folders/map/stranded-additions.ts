// Makes new files follow their directory when it is moved and another directory takes its path.
//
// Suppose that one machine renames `a` to `b` and creates a new `a`, while another adds `a/x`. The old `a` is then a
// *replaced* directory, and `x` belongs in `b`. But the new `a` may have new files too, so an entry follows only if it
// was written by a machine that still had the old directory at that path. There are three ways to find such entries:
//
// - `unseenMove` and `replacedIn`: two states are merged. The *renamer* has the move, and the *editor* the new file.
// - `replacedBefore`: this disk adds a file, and the state already has a move that the disk has not applied yet.
// - `movesOfUnwritten`: this disk makes the move, and the state already has a file that the disk has not written yet.
//
// A row has the current entries (`live`) and the earlier versions (`past`) of one name. A dot identifies one write, a
// tag lists the dots of one version, and a state's version vector says which dots it has seen. A `Departure` is the
// write (`by`) that took a directory from its `path`.
import type { Edit, TaggedPath } from '../types.ts'
import { isDiscarded } from './discarded-paths.ts'
import { hasSeen, isAmong, isSameContent, keyOfDot, type Side } from './entries.ts'
import { departureOfReplaced, departuresOfReplaced, targetsOfReplaced } from './moved-directories.ts'
import type { Nodes } from './nodes.ts'
import { rowsAt } from './paths.ts'
import type { Departure } from './renames.ts'
import { parseTag } from './tags.ts'
import type { Directory, Entry, Row, State, Version } from './types.ts'

/** Entries that have to follow a replaced directory. */
export interface Move {
  path: string
  to: string
  entries: readonly Entry[]
  /** The entries at `to` that still have the content from before the edit. The moved entries replace them. */
  outdated?: readonly Entry[]
}

/** A replaced directory, with the entries that must follow it. */
export interface Replaced extends Departure {
  /** The entries that were added to the directory without knowledge of its move, by their full paths. */
  added: Map<string, readonly Entry[]>
}

/** The states before and after some edits. */
export interface Transition {
  before: State
  after: State
}

/** The moves that take the added entries to where their directories are now. */
export async function movesOfAdded(
  nodes: Nodes,
  top: Directory | undefined,
  replaced: readonly Replaced[],
): Promise<Move[]> {
  const moves: Move[] = []

  for (const [directory, target] of await targetsOfReplaced(nodes, top, replaced)) {
    for (const [path, entries] of directory.added) {
      moves.push({ path, to: target + path.slice(directory.path.length), entries })
    }
  }
  return moves
}

/**
 * The move of a directory that the state `renamer` has replaced and the state `editor` still has at `path`. Undefined
 * if `editor` has seen the move, so that entries cannot move back and forth between swapped directories.
 */
export function unseenMove(path: string, renamer: Side, editor: Side): Departure | undefined {
  const hasContents = Boolean(editor.row.below?.items)
  if (!hasContents || renamer.row.past.length === 0) return undefined

  // Look for the editor's directory among the renamer's earlier versions of this path.
  const editorsDots = new Set(editor.row.live.map(({ dot }) => keyOfDot(dot)))
  const departure = departureOfReplaced(path, renamer.row, editorsDots)
  return departure && !hasSeen(editor.vector, departure.by) ? departure : undefined
}

/** Finds the entries that the state `editor` added to a directory, given its `unseenMove`. */
export async function replacedIn(nodes: Nodes, departure: Departure, renamer: Side, editor: Side): Promise<Replaced[]> {
  const added: Replaced['added'] = new Map()

  const search = async (
    parentPath: string,
    renamersDirectory: Directory | undefined,
    editorsDirectory: Directory | undefined,
  ): Promise<void> => {
    if (!editorsDirectory?.items) return

    for await (const differences of nodes.differences(renamersDirectory?.names, editorsDirectory.names)) {
      for (const [name, knownRow, row] of differences) {
        if (!row || !isAddition(row, knownRow, renamer)) continue

        const path = `${parentPath}/${name}`
        if (row.live.length > 0) added.set(path, row.live)
        await search(path, knownRow?.below, row.below)
      }
    }
  }
  await search(departure.path, renamer.row.below, editor.row.below)

  return added.size > 0 ? [{ ...departure, added }] : []
}

/**
 * True if a row of the editor is new to the renamer. Files and directories that the renamer knew have either stayed at
 * their paths, or have their own recorded renames.
 */
function isAddition({ live, past }: Row, knownRow: Row | undefined, { vector }: Side): boolean {
  if (live.length === 0) return knownRow === undefined

  const hasKnownContent = ({ item }: Entry): boolean =>
    item.type !== 'folder' && knownRow?.live.some((known) => isSameContent(known.item, item)) === true
  if (live.some((entry) => hasSeen(vector, entry.dot) || hasKnownContent(entry))) return false

  // If the editor has overwritten a version that the renamer knows, the row is an edit and not an addition.
  const isOverwrittenUnseen = ({ dot, by: endedBy }: Version): boolean => {
    const knowsItsEnd = endedBy !== undefined && hasSeen(vector, endedBy)
    return hasSeen(vector, dot) && !knowsItsEnd
  }
  return !past.some(isOverwrittenUnseen)
}

/**
 * Finds the entries that `edits` added to directories which were already replaced in the state `before`, but not yet on
 * the disk that made the edits.
 */
export async function replacedBefore(
  nodes: Nodes,
  { before, after }: Transition,
  edits: readonly Edit[],
): Promise<Replaced[]> {
  // The edit of a new path has `within`: the nearest directory above it, with the version that the disk has of it.
  const additions = edits.filter(({ path, within }) => within && path.startsWith(`${within.path}/`))
  if (additions.length === 0) return []

  const byDirectory = Map.groupBy(additions, ({ within }) => within!.path)
  const directories = Array.from(byDirectory.values(), ([first]) => first!.within!)
  const isNew = ({ dot }: Entry): boolean => !hasSeen(before.vector, dot)

  const replaced: Replaced[] = []
  for (const departure of await departuresOfReplaced(nodes, before.top, directories)) {
    const paths = byDirectory.get(departure.path)!.map(({ path }) => path)

    const added: Replaced['added'] = new Map()
    for (const [path, { live }] of await rowsAt(nodes, after.top, paths)) added.set(path, live.filter(isNew))
    replaced.push({ ...departure, added })
  }
  return replaced
}

/**
 * Handles `edits` that move and replace a directory while other machines' changes in it have reached the state
 * `before`, but not yet this disk. Those changes belong to the moved directory, since it was the only one at its path
 * in that state. Returns the moves that take them there.
 */
export async function movesOfUnwritten(
  nodes: Nodes,
  { before, after }: Transition,
  edits: readonly Edit[],
  isUnwritten: (path: string) => boolean,
): Promise<Move[]> {
  const directories = directoriesReplacedBy(edits)
  if (directories.length === 0) return []

  const rows = await rowsAt(nodes, before.top, new Set(directories.map(({ path }) => path)))
  const currentDirectories = directories.filter(({ path, tag }) => isCurrentVersion(rows.get(path), tag))

  const search = new UnwrittenSearch(nodes, edits, isUnwritten)
  const replaced: Replaced[] = []
  for (const departure of await departuresOfReplaced(nodes, after.top, currentDirectories)) {
    // The search fills `added` for this directory, and `search.changed` for all of them.
    const added: Replaced['added'] = new Map()
    await search.collect(departure.path, rows.get(departure.path)!.below, added)
    if (added.size > 0) replaced.push({ ...departure, added })
  }

  const ofChanged = await movesOfChanged(nodes, { before, after }, edits, search.changed)
  const ofAdded = await movesOfAdded(nodes, after.top, replaced)
  const moves = [...ofChanged, ...ofAdded]

  // Move only the entries that are still current. The edits may have ended some, such as conflict copies.
  const rowsAfter = await rowsAt(nodes, after.top, new Set(moves.map(({ path }) => path)))
  return moves.map((move) => {
    const live = rowsAfter.get(move.path)?.live ?? []
    return { ...move, entries: move.entries.filter((entry) => isAmong(live, entry)) }
  })
}

/** The directories that the edits replace with unrelated ones. */
function directoriesReplacedBy(edits: readonly Edit[]): TaggedPath[] {
  const directories: TaggedPath[] = []
  // `isDistinct` says that a different item has taken over the path from the version with the tag `before`.
  for (const { path, before: tag, now, isDistinct } of edits) {
    if (isDistinct && tag && now?.type === 'folder') directories.push({ path, tag })
  }
  return directories
}

/** True if a row has live entries, and the tag names all of them. */
function isCurrentVersion(row: Row | undefined, tag: string): boolean {
  const live = row?.live ?? []
  return live.length > 0 && live.every(({ dot }) => parseTag(tag).dots.has(keyOfDot(dot)))
}

/** Searches moved directories for the additions and edits of other machines that the moving disk had not written. */
class UnwrittenSearch {
  /** The rows of files that other machines have edited, with only those edits as live entries. */
  readonly changed = new Map<string, Row>()
  readonly #nodes: Nodes
  readonly #edits: ReadonlyMap<string, Edit>
  readonly #isUnwritten: (path: string) => boolean

  constructor(nodes: Nodes, edits: readonly Edit[], isUnwritten: (path: string) => boolean) {
    this.#nodes = nodes
    this.#edits = new Map(edits.map((edit) => [edit.path, edit]))
    this.#isUnwritten = isUnwritten
  }

  /** Adds the entries that follow the directory at `parentPath` to `added`. */
  async collect(parentPath: string, directory: Directory | undefined, added: Replaced['added']): Promise<void> {
    const names = directory?.items ? directory.names : undefined

    for await (const group of this.#nodes.groups(names)) {
      for (const [name, row] of group) {
        const path = `${parentPath}/${name}`
        const edit = this.#edits.get(path)
        const remoteEntries = row.live.filter((entry) => !edit || isUnknownTo(edit, entry))
        const areAllFiles = remoteEntries.length > 0 && remoteEntries.every(({ item }) => item.type !== 'folder')
        const replacesVersionOnDisk = edit?.before !== undefined

        if (!replacesVersionOnDisk && this.#isUnwritten(path)) {
          // Another machine has added this path. It follows the directory, with whatever was added below it.
          if (remoteEntries.length > 0) added.set(path, remoteEntries)
          await this.collect(path, row.below, added)
        } else if (edit?.isDistinct && areAllFiles) {
          // Another machine has edited a file that has left this path on the disk. The edit follows the file's own
          // rename if there is one, and otherwise the directory.
          this.changed.set(path, { ...row, live: remoteEntries })
          added.set(path, remoteEntries)
        }
      }
    }
  }
}

/** True if an entry is neither the version that the disk had before an edit, nor equal to what it has afterwards. */
function isUnknownTo({ before: oldTag, now: newItem }: Edit, { dot, item }: Entry): boolean {
  if (oldTag && parseTag(oldTag).dots.has(keyOfDot(dot))) return false
  if (newItem && isSameContent(newItem, item)) return false
  return true
}

/** The moves of other machines' edits (the live entries of `changed`) to where `edits` rename those files. */
async function movesOfChanged(
  nodes: Nodes,
  { before, after }: Transition,
  edits: readonly Edit[],
  changed: ReadonlyMap<string, Row>,
): Promise<Move[]> {
  const renames: (TaggedPath & { to: string })[] = []
  for (const { path: to, from, now } of edits) {
    if (!from || !changed.has(from.path)) continue
    if (now?.type !== 'folder' && !isDiscarded(from.path, to)) renames.push({ ...from, to })
  }

  const rows = await rowsAt(nodes, after.top, new Set(renames.map(({ to }) => to)))

  return renames.map(({ path, tag, to }) => {
    const { live, past } = changed.get(path)!
    const { dots } = parseTag(tag)
    const renamedVersion = past.find(({ dot }) => dots.has(keyOfDot(dot)))

    // The rename has just written the file's old content at the target. The other machine's edit replaces that.
    const isOutdated = ({ dot, item }: Entry): boolean => {
      if (!renamedVersion) return false
      const isFromEdits = !hasSeen(before.vector, dot)
      return isFromEdits && isSameContent(item, renamedVersion.item)
    }

    const atTarget = rows.get(to)?.live ?? []
    return { path, to, entries: live, outdated: atTarget.filter(isOutdated) }
  })
}
