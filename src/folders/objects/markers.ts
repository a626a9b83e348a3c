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

/** The live directory entries of a row, if that directory is empty. */
export function emptyDirectoryIn(row: Row | undefined): Entry[] {
  return !row || row.below?.items ? [] : row.live.filter(({ item }) => item.type === 'folder')
}

/**
 * The row of the marker that an empty directory implies; undefined if `directory` is not an empty directory. `stored`
 * is the marker's row in the map, whose earlier versions the result keeps.
 */
export function impliedMarker(directory: Row | undefined, stored: Row = emptyRow): Row | undefined {
  const [entry] = emptyDirectoryIn(directory)
  if (!entry) return undefined
  return { ...stored, live: [{ ...entry, item: { type: 'file', ...noContent, mode: 0o644, mtimeMs: entry.atMs } }] }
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
  const ancestorPaths = new Set<string>()
  for (const { names, item } of puts) {
    if (item) continue
    for (let length = 1; length < names.length; length++) ancestorPaths.add(names.slice(0, length).join('/'))
  }
  if (ancestorPaths.size === 0) return state

  const ancestors = await deps.nodes.shownAtAll(state.top, [...ancestorPaths])
  const removedCountBelow = new Map<string, number>()
  const removals: Put[] = []

  // Longest paths first, so that a directory is handled after its subdirectories.
  for (const [path, directory] of [...ancestors].sort(([a], [b]) => b.length - a.length)) {
    const removedCount = removedCountBelow.get(path) ?? 0
    const keepsItems = (directory.below?.items ?? 0) > removedCount
    if (directory.item.type !== 'folder' || keepsItems) continue

    const names = path.split('/')
    const parent = names.slice(0, -1).join('/')
    removedCountBelow.set(parent, (removedCountBelow.get(parent) ?? 0) + removedCount + 1)
    removals.push({ names, item: undefined, before: tagOf(directory) })
  }

  return removals.length > 0 ? await putState(deps, state, removals, author) : state
}
