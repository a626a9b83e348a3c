// A replaced directory was moved, and another directory has taken its path, as in a swap. The path then has the
// contents of both, so only entries that were provably added to the moved directory follow it: those written by a
// machine that still had the moved directory at the old path.
import type { Edit, TaggedPath } from '../types.ts'
import { hasSeen, isSameContent, keyOfDot, type Side } from './entries.ts'
import { withAncestors } from './moved-directories.ts'
import type { Nodes } from './nodes.ts'
import { rowsAt } from './paths.ts'
import { departureOf, destinationsOf, isIntoTrash, isToBackup, lastOf, type Stranded } from './renames.ts'
import { parseTag } from './tags.ts'
import type { Directory, Entry, Row, State } from './types.ts'

type Departure = Pick<Stranded, 'path' | 'by' | 'atMs'>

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
export async function newPathsOf<T extends Departure>(
  nodes: Nodes,
  top: Directory | undefined,
  departures: readonly T[],
): Promise<[T, string][]> {
  return [...(await destinationsOf(nodes, top, departures))]
    .filter(([, { found }]) => found.item.type === 'folder')
    .map(([departure, { path }]): [T, string] => [departure, path])
    .filter(([{ path }, to]) => to !== path && !isIntoTrash(path, to) && !isWithinBackup(path, to))
}

function isWithinBackup(from: string, to: string): boolean {
  const kept = new Set(from.split('/'))
  return to.split('/').some((name) => !kept.has(name) && isToBackup('', name))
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
 * Finds the entries that the state `editor` added to a directory which the state `renamer` has moved and replaced.
 * Finds nothing if `editor` has seen the move, so that entries cannot move back and forth between swapped directories.
 */
export async function replacedIn(nodes: Nodes, path: string, renamer: Side, editor: Side): Promise<Replaced[]> {
  const departure = departureFrom(path, renamer.row, new Set(editor.row.live.map(({ dot }) => keyOfDot(dot))))
  if (!departure || hasSeen(editor.vector, departure.by)) return []
  const added: Replaced['added'] = new Map()
  const search = async (above: string, known: Directory | undefined, edited: Directory | undefined): Promise<void> => {
    for await (const some of edited?.items ? nodes.differences(known?.names, edited.names) : [])
      for (const [name, other, row] of some) {
        if (!row || !isAddition(row, other, renamer)) continue
        if (row.live.length > 0) added.set(`${above}/${name}`, row.live)
        await search(`${above}/${name}`, other?.below, row.below)
      }
  }
  await search(path, renamer.row.below, editor.row.below)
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
 * Finds the entries that had reached the state `before`, but not the disk, in directories which `edits` move and
 * replace. They belong to the moved directory, since it was the only one at its path in that state.
 */
export async function replacedByEdits(
  nodes: Nodes,
  { before, after }: { before: State; after: State },
  edits: readonly Edit[],
  isUnwritten: (path: string) => boolean,
): Promise<Replaced[]> {
  const directories = edits.flatMap(({ path, before: tag, isDistinct }) => (isDistinct && tag ? [{ path, tag }] : []))
  if (directories.length === 0) return []
  const edited = withAncestors(edits.map(({ path }) => path))
  const rows = await rowsAt(nodes, before.top, new Set(directories.map(({ path }) => path)))
  const wasCurrent = ({ path, tag }: TaggedPath): boolean => {
    const live = rows.get(path)?.live ?? []
    return live.length > 0 && live.every(({ dot }) => parseTag(tag).dots.has(keyOfDot(dot)))
  }
  const replaced: Replaced[] = []
  for (const departure of await departuresOf(nodes, after.top, directories.filter(wasCurrent))) {
    const added: Replaced['added'] = new Map()
    const search = async (above: string, directory: Directory | undefined): Promise<void> => {
      for await (const some of nodes.groups(directory?.items ? directory.names : undefined))
        for (const [name, { live, below }] of some) {
          const path = `${above}/${name}`
          if (edited.has(path) || !isUnwritten(path)) continue
          if (live.length > 0) added.set(path, live)
          await search(path, below)
        }
    }
    await search(departure.path, rows.get(departure.path)!.below)
    if (added.size > 0) replaced.push({ ...departure, added })
  }
  return replaced
}
