// Finds where the directories of a mount's *local files* (those that it does not share) have been moved in the folder.
// It goes by *tags*, which identify the version of a directory that the mount last saw. Directories whose tags are
// unchanged cause no search of the folder's tree.
import {
  locateDeparted,
  locateDirectories,
  locateReplaced,
  movedPath,
  withAncestors,
} from '../../folders/map/moved-directories.ts'
import { tagOf } from '../../folders/map/tags.ts'
import type { TaggedPath } from '../../folders/types.ts'
import type { KnownDirectory, Locations } from '../fuse/protocol.ts'
import type { Tree } from './tree.ts'

export async function locate(tree: Tree, directories: readonly KnownDirectory[]): Promise<Locations> {
  const { nodes, state } = tree
  const paths = directories.map(({ path }) => path)
  const tags = await tagsAt(tree, paths)

  const changedDirectories: TaggedPath[] = []
  for (const { path, tag } of directories) if (tag !== tags.get(path)) changedDirectories.push({ path, tag: tag ?? '' })
  const missingDirectories = changedDirectories.filter(({ path }) => !tags.get(path))

  // A directory has either left its path empty, or another one has taken its place.
  const departed = await locateMissing(tree, missingDirectories)
  const replaced = await locateReplaced(nodes, state.top, changedDirectories)
  const newPaths = new Map([...departed, ...replaced])

  const moves = new Map<string, string>()
  for (const path of paths) {
    // A directory that the folder lacks may have moved with an ancestor.
    const to = tags.get(path) ? newPaths.get(path) : movedPath(path, (above) => newPaths.get(above))
    if (to !== undefined) moves.set(path, to)
  }

  const targetTags = await tagsAt(tree, [...withAncestors(moves.values())])
  return { moves: [...moves], tags: [...tags, ...targetTags] }
}

/** Several directories may have left one path. Follows the one with the tag, or else the last one. */
async function locateMissing(
  { nodes, state }: Tree,
  missingDirectories: readonly TaggedPath[],
): Promise<Map<string, string>> {
  const tagMatches = await locateDeparted(nodes, state.top, missingDirectories)

  const unmatchedPaths = missingDirectories.map(({ path }) => path).filter((path) => !tagMatches.has(path))
  const guesses = await locateDirectories(nodes, state.top, unmatchedPaths)

  return new Map([...tagMatches, ...guesses])
}

/** The version tag of the directory at each path; empty if there is none. */
async function tagsAt({ nodes, state }: Tree, paths: string[]): Promise<Map<string, string>> {
  const tags = new Map(paths.map((path) => [path, '']))

  for (const [path, shown] of await nodes.shownAtAll(state.top, paths)) {
    if (shown.item.type === 'folder') tags.set(path, tagOf(shown))
  }
  return tags
}
