// Finds where the directories of a mount's *local files* (those that it does not share) have been moved in the folder.
// It goes by *tags*, which identify the version of a directory that the mount last saw. Directories whose tags are
// unchanged cause no search of the folder's tree.
import {
  locateDeparted as followByTag,
  locateDirectories as followLastMove,
  locateReplaced,
  movedPath,
  withAncestors,
} from '../../folders/map/moved-directories.ts'
import { tagOf } from '../../folders/map/tags.ts'
import type { TaggedPath } from '../../folders/types.ts'
import type { KnownDirectory, Locations } from '../fuse/protocol.ts'
import type { Tree } from './tree.ts'

/** The tag of a path at which the folder has no directory. */
const noDirectory = ''

/** Returns the new paths of those `directories` that have moved, and the current tags of their old and new paths. */
export async function locate(tree: Tree, directories: readonly KnownDirectory[]): Promise<Locations> {
  const { nodes, state } = tree
  const paths = directories.map(({ path }) => path)
  const tags = await tagsAt(tree, paths)
  const hasDirectory = (path: string): boolean => (tags.get(path) ?? noDirectory) !== noDirectory

  // A tag that the mount does not know is undefined, so its directory always counts as changed.
  const changedDirectories: TaggedPath[] = []
  for (const { path, tag } of directories) {
    if (tag !== tags.get(path)) changedDirectories.push({ path, tag: tag ?? noDirectory })
  }
  const missingDirectories = changedDirectories.filter(({ path }) => !hasDirectory(path))

  // After `mv a b`, there is either no directory `a`, or a new one has taken that name. Both maps lead from `a` to `b`.
  const movesOfMissing = await locateMissing(tree, missingDirectories)
  const movesOfReplaced = await locateReplaced(nodes, state.top, changedDirectories)
  const newPaths = new Map([...movesOfMissing, ...movesOfReplaced])

  const newPathOf = (path: string): string | undefined => {
    if (hasDirectory(path)) return newPaths.get(path)
    // A missing directory may also have moved with an ancestor: `a/sub` is then at `b/sub`.
    return movedPath(path, (ancestor) => newPaths.get(ancestor))
  }

  const moves = new Map<string, string>()
  for (const path of paths) {
    const newPath = newPathOf(path)
    if (newPath !== undefined) moves.set(path, newPath)
  }

  const targetTags = await tagsAt(tree, [...withAncestors(moves.values())])
  return { moves: [...moves], tags: [...tags, ...targetTags] }
}

/**
 * The new paths of directories whose old paths are vacant. Over time, several directories may have been moved away from
 * one path. The tag says which of them the mount saw. If it leads nowhere, the one that was moved last is assumed.
 */
async function locateMissing(
  { nodes, state }: Tree,
  missingDirectories: readonly TaggedPath[],
): Promise<Map<string, string>> {
  const tagMatches = await followByTag(nodes, state.top, missingDirectories)

  const unmatchedPaths = missingDirectories.map(({ path }) => path).filter((path) => !tagMatches.has(path))
  const guesses = await followLastMove(nodes, state.top, unmatchedPaths)

  return new Map([...tagMatches, ...guesses])
}

/** The version tag of the directory at each path, or `noDirectory`. */
async function tagsAt({ nodes, state }: Tree, paths: string[]): Promise<Map<string, string>> {
  const tags = new Map(paths.map((path) => [path, noDirectory]))

  for (const [path, shown] of await nodes.shownAtAll(state.top, paths)) {
    if (shown.item.type === 'folder') tags.set(path, tagOf(shown))
  }
  return tags
}
