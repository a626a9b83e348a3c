// Directory markers: empty objects whose key ends in a slash. A marker that is put through S3 is stored as an empty
// file in its directory, which disks and listings leave out. An empty directory that was created in another way implies
// a marker.
import { Block, codecs } from '../../core/block.ts'
import type { DirectoriesDeps } from '../map/directories.ts'
import type { Author } from '../map/edits.ts'
import { emptyRow } from '../map/entries.ts'
import { type Put, putState } from '../map/put.ts'
import { tagOf } from '../map/tags.ts'
import type { Entry, Row, State } from '../map/types.ts'
import type { Item } from '../types.ts'
import { markerName } from './keys.ts'

const noContent = { cid: Block.of(codecs.raw, new Uint8Array()).cid, sizeBytes: 0, dagBytes: 0 }

/** True for the empty file that stores a marker. An object with content stays a visible file, whatever its key. */
export function isMarker(path: string, item: Item | undefined): boolean {
  return item?.type === 'file' && item.sizeBytes === 0 && path.endsWith(`/${markerName}`)
}

/** Like `isMarker`, for an entry of the directory at `names`. */
export function isMarkerIn(names: readonly string[], { name, item }: { name: string; item: Item }): boolean {
  return name === markerName && isMarker([...names, name].join('/'), item)
}

/**
 * The current entries of the empty directory in a row, which holds all versions of one name. Returns none if the name
 * is not a directory, or if the directory has contents.
 */
export function emptyDirectoryIn(row: Row | undefined): Entry[] {
  if (!row) return []

  const hasContents = Boolean(row.below?.items)
  return hasContents ? [] : row.live.filter(({ item }) => item.type === 'folder')
}

/**
 * The row of the marker that an empty directory implies; undefined if `directory` is not an empty directory. `stored`
 * is the marker's row in the map, whose earlier versions the result keeps.
 */
export function impliedMarker(directory: Row | undefined, stored: Row = emptyRow): Row | undefined {
  const [entry] = emptyDirectoryIn(directory)
  if (!entry) return undefined

  const item: Item = { type: 'file', ...noContent, mode: 0o644, mtimeMs: entry.atMs }
  return { ...stored, live: [{ ...entry, item }] }
}

/**
 * Removes the directories that these puts have emptied, which would otherwise appear as markers that no client has
 * put. It runs after the whole commit, because no single deletion knows whether it removes a directory's last file.
 */
export async function withoutEmptied(
  deps: DirectoriesDeps,
  state: State,
  puts: readonly Put[],
  author: Author,
): Promise<State> {
  const ancestorPaths = ancestorsOfDeleted(puts)
  if (ancestorPaths.size === 0) return state

  const ancestors = await deps.nodes.shownAtAll(state.top, [...ancestorPaths])
  const removedCountBelow = new Map<string, number>()
  const removals: Put[] = []

  // Longest paths first, so that a directory is handled after its subdirectories.
  const innermostFirst = [...ancestors].sort(([a], [b]) => b.length - a.length)
  for (const [path, directory] of innermostFirst) {
    // Both counts cover all levels below the directory. It is empty if every item in it is being removed.
    const itemCount = directory.below?.items ?? 0
    const removedCount = removedCountBelow.get(path) ?? 0
    const keepsItems = itemCount > removedCount
    if (directory.item.type !== 'folder' || keepsItems) continue

    const names = path.split('/')
    const parent = names.slice(0, -1).join('/')
    const removedWithItself = removedCount + 1
    removedCountBelow.set(parent, (removedCountBelow.get(parent) ?? 0) + removedWithItself)
    removals.push({ names, item: undefined, before: tagOf(directory) })
  }

  return removals.length > 0 ? await putState(deps, state, removals, author) : state
}

/** The directories above the paths that these puts delete. For a deletion of `a/b/c`, they are `a` and `a/b`. */
function ancestorsOfDeleted(puts: readonly Put[]): Set<string> {
  const paths = new Set<string>()
  for (const { names, item } of puts) {
    const isDeletion = !item
    if (!isDeletion) continue

    for (let length = 1; length < names.length; length++) paths.add(names.slice(0, length).join('/'))
  }
  return paths
}
