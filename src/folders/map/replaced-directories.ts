// A replaced directory was moved, and another directory has taken its path, as in a swap. The path then has the
// contents of both, so only entries that were provably added to the moved directory follow it: those written by a
// machine that still had the moved directory at the old path.
import type { Edit, TaggedPath } from '../types.ts'
import { hasSeen, isAmong, isSameContent, keyOfDot, type Side } from './entries.ts'
import type { Nodes } from './nodes.ts'
import { rowsAt } from './paths.ts'
import { type Departure, departureOf, destinationsOf, isDiscarded, lastOf } from './renames.ts'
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

/** The write that moved or deleted the directory with these dots, if another directory has its path now. */
function departureFrom(path: string, row: Row | undefined, dots: ReadonlySet<string>): Departure | undefined {
  const isMeant = ({ dot, item }: Entry): boolean => item.type === 'folder' && dots.has(keyOfDot(dot))
  if (!row?.live.some(({ item }) => item.type === 'folder') || row.live.some(isMeant)) return undefined
  const version = row.past.find(isMeant)
  const departure = version && departureOf(row, lastOf(row, version))
  return departure && { path, ...departure }
}

async function departuresOf(
  nodes: Nodes,
  top: Directory | undefined,
  all: readonly TaggedPath[],
): Promise<Departure[]> {
  const rows = await rowsAt(nodes, top, new Set(all.map(({ path }) => path)))
  return all.flatMap(({ path, tag }) => departureFrom(path, rows.get(path), parseTag(tag).dots) ?? [])
}

/**
 * The new paths of replaced directories. A directory that was moved to the trash or to a backup name is left out, since
 * additions then belong in its replacement.
 */
async function newPathsOf<T extends Departure>(
  nodes: Nodes,
  top: Directory | undefined,
  departures: readonly T[],
): Promise<[T, string][]> {
  return [...(await destinationsOf(nodes, top, departures))]
    .filter(([, { found }]) => found.item.type === 'folder')
    .map(([departure, { path }]): [T, string] => [departure, path])
    .filter(([{ path }, to]) => to !== path && !isDiscarded(path, to))
}

export async function movesOfAdded(
  nodes: Nodes,
  top: Directory | undefined,
  replaced: readonly Replaced[],
): Promise<Move[]> {
  return (await newPathsOf(nodes, top, replaced)).flatMap(([{ path: directory, added }, target]) =>
    Array.from(added, ([path, entries]) => ({ path, to: target + path.slice(directory.length), entries })),
  )
}

/** Maps the old path to the new path for each of a disk's `directories` that has been moved and replaced. */
export async function locateReplaced(
  nodes: Nodes,
  top: Directory | undefined,
  directories: readonly TaggedPath[],
): Promise<Map<string, string>> {
  const found = await newPathsOf(nodes, top, await departuresOf(nodes, top, directories))
  return new Map(found.map(([{ path }, to]) => [path, to]))
}

/**
 * The move of a directory that the state `renamer` has replaced and the state `editor` still has at `path`. Undefined if
 * `editor` has seen the move, so that entries cannot move back and forth between swapped directories.
 */
export function unseenMove(path: string, renamer: Side, editor: Side): Departure | undefined {
  if (!editor.row.below?.items || renamer.row.past.length === 0) return undefined
  const departure = departureFrom(path, renamer.row, new Set(editor.row.live.map(({ dot }) => keyOfDot(dot))))
  return departure && !hasSeen(editor.vector, departure.by) ? departure : undefined
}

/** Finds the entries that the state `editor` added to a directory, given its `unseenMove`. */
export async function replacedIn(nodes: Nodes, departure: Departure, renamer: Side, editor: Side): Promise<Replaced[]> {
  const added: Replaced['added'] = new Map()
  const search = async (above: string, known: Directory | undefined, edited: Directory | undefined): Promise<void> => {
    for await (const some of edited?.items ? nodes.differences(known?.names, edited.names) : [])
      for (const [name, other, row] of some) {
        if (!row || !isAddition(row, other, renamer)) continue
        if (row.live.length > 0) added.set(`${above}/${name}`, row.live)
        await search(`${above}/${name}`, other?.below, row.below)
      }
  }
  await search(departure.path, renamer.row.below, editor.row.below)
  return added.size > 0 ? [{ ...departure, added }] : []
}

/**
 * True if a row of the editor is new to the renamer. Files and directories that the renamer knew have either stayed at
 * their paths, or have their own recorded renames.
 */
function isAddition({ live, past }: Row, other: Row | undefined, { vector }: Side): boolean {
  if (live.length === 0) return other === undefined
  const isKnown = ({ dot, item }: Entry): boolean =>
    hasSeen(vector, dot) ||
    (item.type !== 'folder' && other?.live.some((one) => isSameContent(one.item, item)) === true)
  return !live.some(isKnown) && !past.some(({ dot, by }) => hasSeen(vector, dot) && !(by && hasSeen(vector, by)))
}

/**
 * Finds the entries that `edits` added to directories which were already replaced in the state `before`, but not yet on
 * the disk that made the edits.
 */
export async function replacedBefore(
  nodes: Nodes,
  { before, after }: { before: State; after: State },
  edits: readonly Edit[],
): Promise<Replaced[]> {
  const additions = edits.filter(({ path, within }) => within && path.startsWith(`${within.path}/`))
  if (additions.length === 0) return []
  const byDirectory = Map.groupBy(additions, ({ within }) => within!.path)
  const directories = Array.from(byDirectory.values(), ([first]) => first!.within!)
  const replaced: Replaced[] = []
  for (const departure of await departuresOf(nodes, before.top, directories)) {
    const paths = byDirectory.get(departure.path)!.map(({ path }) => path)
    const added: Replaced['added'] = new Map()
    const isNew = ({ dot }: Entry): boolean => !hasSeen(before.vector, dot)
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
  { before, after }: { before: State; after: State },
  edits: readonly Edit[],
  isUnwritten: (path: string) => boolean,
): Promise<Move[]> {
  const directories = edits.flatMap(({ path, before: tag, now, isDistinct }) =>
    isDistinct && tag && now?.type === 'folder' ? [{ path, tag }] : [],
  )
  if (directories.length === 0) return []
  const edited = new Map(edits.map((edit) => [edit.path, edit]))
  const rows = await rowsAt(nodes, before.top, new Set(directories.map(({ path }) => path)))
  const wasCurrent = ({ path, tag }: TaggedPath): boolean => {
    const live = rows.get(path)?.live ?? []
    return live.length > 0 && live.every(({ dot }) => parseTag(tag).dots.has(keyOfDot(dot)))
  }
  const replaced: Replaced[] = []
  const changed = new Map<string, Row>()
  for (const departure of await departuresOf(nodes, after.top, directories.filter(wasCurrent))) {
    const added: Replaced['added'] = new Map()
    const search = async (above: string, directory: Directory | undefined): Promise<void> => {
      for await (const some of nodes.groups(directory?.items ? directory.names : undefined))
        for (const [name, row] of some) {
          const path = `${above}/${name}`
          const edit = edited.get(path)
          const live = row.live.filter((entry) => !edit || isUnknownTo(edit, entry))
          if (edit?.before === undefined && isUnwritten(path)) {
            if (live.length > 0) added.set(path, live)
            await search(path, row.below)
          } else if (edit?.isDistinct && live.length > 0 && live.every(({ item }) => item.type !== 'folder')) {
            changed.set(path, { ...row, live })
            // If the file has no rename to follow, its edit follows the directory.
            added.set(path, live)
          }
        }
    }
    await search(departure.path, rows.get(departure.path)!.below)
    if (added.size > 0) replaced.push({ ...departure, added })
  }
  const moves = [
    ...(await movesOfChanged(nodes, { before, after }, edits, changed)),
    ...(await movesOfAdded(nodes, after.top, replaced)),
  ]
  // The edits may have ended further entries, such as conflict copies.
  const left = await rowsAt(nodes, after.top, new Set(moves.map(({ path }) => path)))
  return moves.map((move) => ({
    ...move,
    entries: move.entries.filter((one) => isAmong(left.get(move.path)?.live ?? [], one)),
  }))
}

/** False for the entry that an edit replaces, and for an equal one that stands for its result. */
function isUnknownTo({ before, now }: Edit, { dot, item }: Entry): boolean {
  return !(before && parseTag(before).dots.has(keyOfDot(dot))) && !(now && isSameContent(now, item))
}

/** The moves of other machines' edits, the live entries of `changed`, to the paths to which `edits` rename those files. */
async function movesOfChanged(
  nodes: Nodes,
  { before, after }: { before: State; after: State },
  edits: readonly Edit[],
  changed: ReadonlyMap<string, Row>,
): Promise<Move[]> {
  const renames = edits.flatMap(({ path: to, from, now }) =>
    from && changed.has(from.path) && now?.type !== 'folder' && !isDiscarded(from.path, to) ? [{ ...from, to }] : [],
  )
  const rows = await rowsAt(nodes, after.top, new Set(renames.map(({ to }) => to)))
  return renames.map(({ path, tag, to }) => {
    const { live, past } = changed.get(path)!
    const { dots } = parseTag(tag)
    const base = past.find(({ dot }) => dots.has(keyOfDot(dot)))
    const outdated = (rows.get(to)?.live ?? []).filter(
      ({ dot, item }) => base && !hasSeen(before.vector, dot) && isSameContent(item, base.item),
    )
    return { path, to, entries: live, outdated }
  })
}
