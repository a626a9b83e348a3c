// A replaced directory was moved, and another directory has taken its path, as in a swap. The path then has the
// contents of both, so only entries that were provably added to the moved directory follow it: those written by a
// machine that still had the moved directory at the old path.
//
// The "renamer" is the state that has moved the directory, and the "editor" is a concurrent one that has added to it.
// A row has the current entries (`live`) and the earlier versions (`past`) of one name. A dot identifies one write, and
// a state's version vector says which dots it has seen.
import type { Edit, TaggedPath } from '../types.ts'
import { hasSeen, isAmong, isSameContent, keyOfDot, type Side } from './entries.ts'
import { departureOfReplaced, departuresOfReplaced, targetsOfReplaced } from './moved-directories.ts'
import type { Nodes } from './nodes.ts'
import { rowsAt } from './paths.ts'
import { type Departure, isDiscarded } from './renames.ts'
import { parseTag } from './tags.ts'
import type { Directory, Entry, Row, State } from './types.ts'

/** Entries that have to follow a replaced directory. */
export interface Move {
  path: string
  to: string
  entries: readonly Entry[]
  /** The entries at `to` that still have the content from before the edit. The moved entries replace them. */
  outdated?: readonly Entry[]
}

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
  if (!editor.row.below?.items || renamer.row.past.length === 0) return undefined

  const dots = new Set(editor.row.live.map(({ dot }) => keyOfDot(dot)))
  const departure = departureOfReplaced(path, renamer.row, dots)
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

  // The row continues a version that the renamer has seen, by a write that the renamer has not seen.
  const editsKnownVersion = past.some(({ dot, by }) => hasSeen(vector, dot) && !(by && hasSeen(vector, by)))
  return !editsKnownVersion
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
 * The moves of entries that had reached the state `before`, but not the disk, in directories which `edits` move and
 * replace. They belong to the moved directory, since it was the only one at its path in that state.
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
    const added: Replaced['added'] = new Map()
    await search.collect(departure.path, rows.get(departure.path)!.below, added)
    if (added.size > 0) replaced.push({ ...departure, added })
  }

  const ofChanged = await movesOfChanged(nodes, { before, after }, edits, search.changed)
  const ofAdded = await movesOfAdded(nodes, after.top, replaced)
  const moves = [...ofChanged, ...ofAdded]

  // The edits may have ended further entries, such as conflict copies.
  const rowsAfter = await rowsAt(nodes, after.top, new Set(moves.map(({ path }) => path)))
  return moves.map((move) => {
    const live = rowsAfter.get(move.path)?.live ?? []
    return { ...move, entries: move.entries.filter((entry) => isAmong(live, entry)) }
  })
}

/** The directories that the edits replace with unrelated ones. */
function directoriesReplacedBy(edits: readonly Edit[]): TaggedPath[] {
  const directories: TaggedPath[] = []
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
        const live = row.live.filter((entry) => !edit || isUnknownTo(edit, entry))
        const hasOnlyFiles = live.length > 0 && live.every(({ item }) => item.type !== 'folder')

        if (edit?.before === undefined && this.#isUnwritten(path)) {
          if (live.length > 0) added.set(path, live)
          await this.collect(path, row.below, added)
        } else if (edit?.isDistinct && hasOnlyFiles) {
          this.changed.set(path, { ...row, live })
          // If the file has no rename to follow, its edit follows the directory.
          added.set(path, live)
        }
      }
    }
  }
}

/** False for the entry that an edit replaces, and for an equal one that stands for its result. */
function isUnknownTo({ before, now }: Edit, { dot, item }: Entry): boolean {
  if (before && parseTag(before).dots.has(keyOfDot(dot))) return false

  return !(now && isSameContent(now, item))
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
    const base = past.find(({ dot }) => dots.has(keyOfDot(dot)))

    const atTarget = rows.get(to)?.live ?? []
    const outdated = atTarget.filter(
      ({ dot, item }) => base && !hasSeen(before.vector, dot) && isSameContent(item, base.item),
    )
    return { path, to, entries: live, outdated }
  })
}
