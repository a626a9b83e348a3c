// Finds where the directories of a mount's local files have been moved, by the version tags that the mount last saw.
// Directories whose tags are unchanged cause no search of the map.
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

  const changed: TaggedPath[] = []
  for (const { path, tag } of directories) if (tag !== tags.get(path)) changed.push({ path, tag: tag ?? '' })
  const missing = changed.filter(({ path }) => !tags.get(path))

  const departed = await locateMissing(tree, missing)
  const replaced = await locateReplaced(nodes, state.top, changed)
  const found = new Map([...departed, ...replaced])

  const moves = new Map<string, string>()
  for (const path of paths) {
    // A directory that the folder lacks may have moved with an ancestor.
    const to = tags.get(path) ? found.get(path) : movedPath(path, (above) => found.get(above))
    if (to !== undefined) moves.set(path, to)
  }

  const targetTags = await tagsAt(tree, [...withAncestors(moves.values())])
  return { moves: [...moves], tags: [...tags, ...targetTags] }
}

/** Several directories may have left one path. Follows the one with the tag, or else the last one. */
async function locateMissing({ nodes, state }: Tree, missing: readonly TaggedPath[]): Promise<Map<string, string>> {
  const known = await locateDeparted(nodes, state.top, missing)

  const rest = missing.map(({ path }) => path).filter((path) => !known.has(path))
  const guesses = await locateDirectories(nodes, state.top, rest)

  return new Map([...known, ...guesses])
}

/** The version tag of the directory at each path; empty if there is none. */
async function tagsAt({ nodes, state }: Tree, paths: string[]): Promise<Map<string, string>> {
  const tags = new Map(paths.map((path) => [path, '']))

  for (const [path, shown] of await nodes.shownAtAll(state.top, paths)) {
    if (shown.item.type === 'folder') tags.set(path, tagOf(shown))
  }
  return tags
}
