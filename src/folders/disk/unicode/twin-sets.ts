// Finds the twins of a path: the paths in the shared state that differ from it only in Unicode form (see twins.ts).
// Also decides which of them is written to the disk.
import type { FolderState, Item, Wanted } from '../../types.ts'
import { isSameContent } from '../decide.ts'
import { pathIn } from '../fs/inspector.ts'
import { type FileIndex, nameOf, parentOf } from '../index/file-index.ts'
import { isAscii, type Spellings } from './spellings.ts'
import { blockedTag, joinTags, type StoredVersion, splitTag } from './twin-tags.ts'

export interface TwinsDeps {
  state: FolderState
  index: FileIndex
  spellings: Spellings
}

type Twin = StoredVersion & { item: Item }

/** The stored paths that are one path on this disk. */
interface TwinSet {
  /** The path as the index spells it. */
  local: string
  /** The twins that currently exist. The first is written to the disk. */
  twins: Twin[]
  /** The twins' paths, followed by any other stored paths in the index entry's tag. */
  storedPaths: string[]
}

/** Returns the twin set of a path that has been looked up. Any other path stands only for itself. */
export type TwinSets = (path: string) => TwinSet

/**
 * Looks up paths and their parents from the top down, because the possible spellings of a path depend on those that
 * were found for its parent. ASCII paths have no twins, and are not looked up.
 */
export async function lookUpTwins(deps: TwinsDeps, paths: readonly string[]): Promise<TwinSets> {
  const { state, spellings } = deps
  const setsByPath = new Map<string, TwinSet>()
  const twinSets: TwinSets = (path) => setsByPath.get(path) ?? { local: path, twins: [], storedPaths: [path] }
  const candidatesOf = (path: string): string[] => candidatesFor(path, twinSets, spellings)

  for (const level of nonAsciiByLevel(paths)) {
    const current = await state.currentAt([...new Set(level.flatMap(candidatesOf))])
    for (const path of level) {
      const existing = candidatesOf(path).filter((candidate) => current.has(candidate))
      const twins = existing.map((stored) => ({ path: stored, ...current.get(stored)! }))
      const directory = twinSets(parentOf(path)).local
      setsByPath.set(path, twinSetOf(deps, directory, nameOf(existing[0] ?? path), twins))
    }
  }

  return twinSets
}

/** Each spelling of a path's name, in each stored spelling of its parent. The parent must have been looked up. */
function candidatesFor(path: string, twinSets: TwinSets, spellings: Spellings): string[] {
  const parent = twinSets(parentOf(path))
  const names = spellings.of(parent.local, nameOf(path))
  return names.flatMap((name) => parent.storedPaths.map((directory) => pathIn(directory, name)))
}

function twinSetOf({ index, spellings }: TwinsDeps, directory: string, name: string, twins: Twin[]): TwinSet {
  const local = pathIn(directory, spellings.known(directory, name) ?? name)
  const tag = index.get(local)?.tag
  const indexed = tag === undefined ? [] : splitTag(local, tag).map(({ path }) => path)

  // The first twin is written to the disk. Prefer a directory, as in any conflict, and then the twin that the disk
  // already has.
  const rankOf = ({ path, item }: Twin): number => {
    const directoryRank = item.type === 'folder' ? 2 : 0
    return indexed.includes(path) ? directoryRank + 1 : directoryRank
  }
  twins.sort((a, b) => rankOf(b) - rankOf(a))

  const stored = new Set([...twins.map(({ path }) => path), ...indexed])
  return { local, twins, storedPaths: [...stored] }
}

/** The spellings that a path may have in the shared state: those of its twins, its own, and NFC and NFD. */
export function spellingsToTry(path: string, twinSets: TwinSets): string[] {
  return [...twinSets(path).storedPaths, path, path.normalize(), path.normalize('NFD')]
}

/** The paths and their ancestors that are not pure ASCII, grouped by depth, with the topmost group first. */
function nonAsciiByLevel(paths: readonly string[]): string[][] {
  const nonAscii = new Set<string>()
  for (const start of paths) {
    for (let path = start; !isAscii(path) && !nonAscii.has(path); path = parentOf(path)) nonAscii.add(path)
  }

  const byDepth = Map.groupBy(nonAscii, (path) => path.split('/').length)
  const depths = [...byDepth.keys()].sort((a, b) => a - b)
  return depths.map((depth) => byDepth.get(depth)!)
}

export const isAlike = (a: Item, b: Item): boolean =>
  (a.type === 'folder' && b.type === 'folder') || isSameContent(a, b)

/** What the disk should have for a set of twins: the first twin at the local path, and the blocked twins. */
export function wantedOf({ local, twins }: TwinSet): Wanted[] {
  const [written] = twins
  if (!written) return [{ path: local, item: undefined, tag: joinTags(local, []) }]

  const merged = twins.filter(({ item }) => isAlike(written.item, item))
  const wanted: Wanted[] = [{ path: local, item: written.item, tag: joinTags(local, merged) }]

  for (const { path, item, tag } of twins) {
    if (isAlike(written.item, item)) continue
    // The queue has one entry per path, and the written twin has taken `local`. So a blocked twin with that spelling is
    // queued under the written twin's stored spelling, which is free.
    const queuedPath = path === local ? written.path : path
    wanted.push({ path: queuedPath, item, tag: blockedTag(tag) })
  }
  return wanted
}
