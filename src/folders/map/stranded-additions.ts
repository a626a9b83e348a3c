// Makes new files follow their directory when it is moved and another directory takes its path.
//
// Suppose that one machine renames `a` to `b` and creates a new `a`, while another adds `a/x`. The old `a` is then a
// *replaced* directory, and `x` belongs in `b`. But the new `a` may have new files too, so an entry follows only if it
// was written by a machine that still had the old directory at that path. This file handles two cases:
//
// - `additionsInMerge`: two states are merged. The *renamer* has the move, and the *adder* has the new file.
// - `additionsInEdits`: this disk adds a file, and the state already has a move that the disk has not applied yet.
//
// A row holds the current entries (`live`) and the earlier versions (`past`) of one name. Each write has an ID (`dot`),
// and `hasSeen(vector, dot)` tells whether a state includes that write.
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

/** A replaced directory: its old `path`, the write that moved it away (`by`), and the entries that must follow it. */
export interface ReplacedDirectory extends Departure {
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
  replaced: readonly ReplacedDirectory[],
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
 * The move of a directory that the state `renamer` has replaced and the state `adder` still has at `path`. Undefined
 * if `adder` has seen the move, so that entries cannot move back and forth between swapped directories.
 */
export function unseenMove(path: string, renamer: Side, adder: Side): Departure | undefined {
  const hasContents = Boolean(adder.row.below?.items)
  if (!hasContents || renamer.row.past.length === 0) return undefined

  // Look for the adder's directory among the renamer's earlier versions of this path.
  const addersDots = new Set(adder.row.live.map(({ dot }) => keyOfDot(dot)))
  const departure = departureOfReplaced(path, renamer.row, addersDots)
  return departure && !hasSeen(adder.vector, departure.by) ? departure : undefined
}

/** Finds the entries that the state `adder` added to a directory, given its `unseenMove`. */
export async function additionsInMerge(
  nodes: Nodes,
  departure: Departure,
  renamer: Side,
  adder: Side,
): Promise<ReplacedDirectory[]> {
  const added: ReplacedDirectory['added'] = new Map()

  const search = async (
    parentPath: string,
    renamersDirectory: Directory | undefined,
    addersDirectory: Directory | undefined,
  ): Promise<void> => {
    if (!addersDirectory?.items) return

    for await (const differences of nodes.differences(renamersDirectory?.names, addersDirectory.names)) {
      for (const [name, renamersRow, row] of differences) {
        if (!row || !isAddition(row, renamersRow, renamer)) continue

        const path = `${parentPath}/${name}`
        if (row.live.length > 0) added.set(path, row.live)
        await search(path, renamersRow?.below, row.below)
      }
    }
  }
  await search(departure.path, renamer.row.below, adder.row.below)

  return added.size > 0 ? [{ ...departure, added }] : []
}

/** True if the adder's row is new to the renamer. What the renamer knew has stayed, or has its own recorded rename. */
function isAddition({ live, past }: Row, renamersRow: Row | undefined, { vector }: Side): boolean {
  // A row without entries may still have new files below it.
  if (live.length === 0) return renamersRow === undefined

  const renamerHasSeenIt = live.some(({ dot }) => hasSeen(vector, dot))
  if (renamerHasSeenIt) return false

  const renamerHasSameFile = live.some((entry) => hasSameFile(renamersRow, entry))
  if (renamerHasSameFile) return false

  const isEditOfRenamersVersion = past.some((version) => isCurrentFor(vector, version))
  if (isEditOfRenamersVersion) return false

  return true
}

function hasSameFile(row: Row | undefined, { item }: Entry): boolean {
  if (!row || item.type === 'folder') return false
  return row.live.some((entry) => isSameContent(entry.item, item))
}

/** True if a state with this vector has seen the write of a version, but not the write that ended it. */
function isCurrentFor(vector: Side['vector'], { dot, by: endedBy }: Version): boolean {
  if (endedBy && hasSeen(vector, endedBy)) return false
  return hasSeen(vector, dot)
}

/**
 * Finds the entries that `edits` added to directories which were already replaced in the state `before`, but not yet on
 * the disk that made the edits.
 */
export async function additionsInEdits(
  nodes: Nodes,
  { before, after }: Transition,
  edits: readonly Edit[],
): Promise<ReplacedDirectory[]> {
  // The edit of a new path has `within`: the nearest directory above it, with the version that the disk has of it.
  const additions = edits.filter(({ path, within }) => within && path.startsWith(`${within.path}/`))
  if (additions.length === 0) return []

  const byDirectory = Map.groupBy(additions, ({ within }) => within!.path)
  const directories = Array.from(byDirectory.values(), ([first]) => first!.within!)
  const isNew = ({ dot }: Entry): boolean => !hasSeen(before.vector, dot)

  const replaced: ReplacedDirectory[] = []
  for (const departure of await departuresOfReplaced(nodes, before.top, directories)) {
    const paths = byDirectory.get(departure.path)!.map(({ path }) => path)

    const added: ReplacedDirectory['added'] = new Map()
    for (const [path, { live }] of await rowsAt(nodes, after.top, paths)) added.set(path, live.filter(isNew))
    replaced.push({ ...departure, added })
  }
  return replaced
}
