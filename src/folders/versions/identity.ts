// The IDs of versions. An ID is derived from the write that made a version and from its content, so it is the same on
// all machines, and no rename, reused name or wrong clock can make it mean another version.
import { sha256Text } from '../../core/block.ts'
import { entriesInHistory } from '../bucket/past.ts'
import { FoldersError } from '../errors.ts'
import { presentPathOf, type Search } from '../map/deleted.ts'
import { contentKey, keyOfDot } from '../map/entries.ts'
import { mapLimits } from '../map/limits.ts'
import { isFile, isReturnOf, leaverOf } from '../map/lives.ts'
import { searchRows } from '../map/paths.ts'
import { arrivalOf, departureOf, type Located } from '../map/renames.ts'
import type { Entry, Row, State, Version } from '../map/types.ts'
import type { Item } from '../types.ts'

/** Short enough to type. Among a million versions, a given ID has a twin with a chance of 1 in 10^8. */
const idDigits = 12

export function versionIdOf({ dot, item }: Entry): string {
  return sha256Text(`version ${keyOfDot(dot)} ${contentKey(item)}`, 'hex').slice(0, idDigits)
}

export type VersionSearch = Search & Pick<State, 'bucket'>

export interface FoundVersion {
  entry: Entry & { item: Exclude<Item, { type: 'folder' }> }
  /** The path that was asked for, or else the present path of the version's file. */
  names: readonly string[]
  /** The file has been deleted, so whatever is at `names` now is another one. */
  isDeleted: boolean
}

/**
 * Finds a version in the history of a path. Without a path, it reads the whole map. Throws FOLDER_PATH_UNKNOWN, also for
 * a version of another path.
 */
export async function findVersion(search: VersionSearch, id: string, names: readonly string[]): Promise<FoundVersion> {
  const isSought = (entry: Entry): entry is FoundVersion['entry'] => isFile(entry) && versionIdOf(entry) === id

  for await (const entry of entriesInHistory(search.nodes, search, names)) {
    if (isSought(entry)) return { entry, names, isDeleted: false }
  }

  for await (const [path, row] of searchRows(search.nodes, search.top, () => true, '')) {
    await search.pause?.()
    const entry = [...row.live, ...row.past].find(isSought)
    if (!entry) continue

    const file = await fileOf(search, { path, row, found: entry })
    if (names.length === 0) return { entry, names: file.path.split('/'), isDeleted: file.isDeleted }
    if (names.join('/') === file.path) return { entry, names, isDeleted: false }

    throw new FoldersError('FOLDER_PATH_UNKNOWN', `that is a version of '${file.path}', not of '${names.join('/')}'`)
  }

  throw new FoldersError('FOLDER_PATH_UNKNOWN', 'the folder has no such version; it may have expired')
}

/** Follows a version's file to its present path. For a deleted one, that is in the directory from which it was deleted. */
async function fileOf(search: Search, version: Located<Entry>): Promise<{ path: string; isDeleted: boolean }> {
  let { path, row, found } = version

  for (let hop = 0; ; hop++) {
    const leaver = leaverOf(row, found)
    if (!leaver) return { path, isDeleted: false }

    const next = hop < mapLimits.renamesFollowedMax ? await continuationOf(search, path, row, leaver) : undefined
    if (!next) return { path: await presentPathOf(search, { path, version: leaver }), isDeleted: true }

    path = next.path
    row = next.row
    found = next.found
  }
}

/** The entry that a rename has added, or with which a deletion was undone. */
async function continuationOf(
  { nodes, top }: Search,
  path: string,
  row: Row,
  leaver: Version,
): Promise<Located<Entry> | undefined> {
  const departure = departureOf(row, leaver)
  const arrival = departure && (await arrivalOf(nodes, top, { path, ...departure }))
  if (arrival) return arrival

  const found = [...row.live, ...row.past].findLast((entry) => isReturnOf(leaver, entry))
  return found && { path, row, found }
}
