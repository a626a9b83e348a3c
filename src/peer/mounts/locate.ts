// Finds where the directories of a mount's local files have been moved, by the version tags that the mount last saw.
// Directories whose tags are unchanged cause no search of the map.
import { keyOfDot } from '../../folders/map/entries.ts'
import { locateDirectories, movedPath, withAncestors } from '../../folders/map/moved-directories.ts'
import { rowsAt } from '../../folders/map/paths.ts'
import { departureOf, destinationsOf, lastOf } from '../../folders/map/renames.ts'
import { locateReplaced } from '../../folders/map/replaced-directories.ts'
import { parseTag, tagOf } from '../../folders/map/tags.ts'
import type { TaggedPath } from '../../folders/types.ts'
import type { KnownDirectory, Locations } from '../fuse/protocol.ts'
import type { Tree } from './tree.ts'

export async function locate(tree: Tree, directories: readonly KnownDirectory[]): Promise<Locations> {
  const { nodes, state } = tree
  const paths = directories.map(({ path }) => path)
  const tags = await tagsAt(tree, paths)
  const changed = directories.flatMap(({ path, tag }) => (tag === tags.get(path) ? [] : { path, tag: tag ?? '' }))
  const missing = changed.filter(({ path }) => !tags.get(path))
  const found = new Map([...(await locateMissing(tree, missing)), ...(await locateReplaced(nodes, state.top, changed))])
  const moves = new Map<string, string>()
  for (const path of paths) {
    // A directory that the folder lacks may have moved with an ancestor.
    const to = tags.get(path) ? found.get(path) : movedPath(path, (above) => found.get(above))
    if (to !== undefined) moves.set(path, to)
  }
  return { moves: [...moves], tags: [...tags, ...(await tagsAt(tree, [...withAncestors(moves.values())]))] }
}

/** Several directories may have left one path. Follows the one with the tag, or else the last one. */
async function locateMissing({ nodes, state }: Tree, missing: readonly TaggedPath[]): Promise<Map<string, string>> {
  const rest = new Set(missing.map(({ path }) => path))
  const rows = await rowsAt(nodes, state.top, rest)
  const departures = missing.flatMap(({ path, tag }) => {
    const row = rows.get(path)
    const version = row?.past.find(({ dot }) => parseTag(tag).dots.has(keyOfDot(dot)))
    const departure = row && version && departureOf(row, lastOf(row, version))
    return departure ? { path, ...departure } : []
  })
  const moves = new Map<string, string>()
  for (const [{ path }, to] of await destinationsOf(nodes, state.top, departures))
    if (to.found.item.type === 'folder') moves.set(path, to.path)
  return new Map([...moves, ...(await locateDirectories(nodes, state.top, [...rest.difference(moves)]))])
}

async function tagsAt({ nodes, state }: Tree, paths: string[]): Promise<Map<string, string>> {
  const tags = new Map(paths.map((path) => [path, '']))
  for (const [path, shown] of await nodes.shownAtAll(state.top, paths))
    if (shown.item.type === 'folder') tags.set(path, tagOf(shown))
  return tags
}
