// Makes new files follow their directory when it is moved and another directory takes its path.
//
// Suppose that one machine renames `a` to `b` and creates a new `a`, while another adds `a/x`. The old `a` is then a
// *replaced* directory, and `x` belongs in `b`. But the new `a` may have new files too, so an entry follows only if it
// was written by a machine that still had the old directory at that path. This file handles two cases:
//
// - `unseenMove` and `replacedIn`: two states are merged. The *renamer* has the move, and the *editor* the new file.
// - `replacedBefore`: this disk adds a file, and the state already has a move that the disk has not applied yet.
//
// stranded-unwritten.ts handles the third, in which this disk makes the move.
//
// A row has the current entries (`live`) and the earlier versions (`past`) of one name. A dot identifies one write, a
// tag lists the dots of one version, and a state's version vector says which dots it has seen. A `Departure` is the
// write (`by`) that took a directory from its `path`.
import type { Edit } from '../types.ts'
import { hasSeen, isSameContent, keyOfDot, type Side } from './entries.ts'
import { departureOfReplaced, departuresOfReplaced, targetsOfReplaced } from './moved-directories.ts'
import type { Nodes } from './nodes.ts'
import { rowsAt } from './paths.ts'
import type { Departure } from './renames.ts'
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
  // Without a live entry, only the paths below this one matter. They are searched if the renamer lacks the name.
  if (live.length === 0) return knownRow === undefined

  const hasKnownContent = ({ item }: Entry): boolean =>
    item.type !== 'folder' && knownRow?.live.some((known) => isSameContent(known.item, item)) === true
  if (live.some((entry) => hasSeen(vector, entry.dot) || hasKnownContent(entry))) return false

  // If the editor has overwritten a version that is current for the renamer, the row is an edit and not an addition.
  return !past.some((version) => isCurrentFor(vector, version))
}

/** True if a state with this vector has seen the write of a version, but not the write that ended it. */
function isCurrentFor(vector: Side['vector'], { dot, by: endedBy }: Version): boolean {
  const hasSeenEnd = endedBy !== undefined && hasSeen(vector, endedBy)
  return hasSeen(vector, dot) && !hasSeenEnd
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
