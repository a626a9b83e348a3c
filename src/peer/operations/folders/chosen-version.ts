// Decides where a version that was chosen by its ID is restored. A deleted file never replaces another one.
import { Breaks } from '../../../base/breaks.ts'
import type { Clock } from '../../../base/clock.ts'
import type { Entry } from '../../../folders/map/types.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { findVersion, type VersionSearch } from '../../../folders/versions/identity.ts'
import { requireFileOrNothing } from '../../ground/folders/files.ts'
import type { ListingCache } from '../../ground/folders/listings.ts'
import { placeArrival } from '../../ground/folders/naming.ts'
import { Targets } from '../../ground/folders/targets.ts'

export function searchOf({ state: { nodes, state } }: OpenFolder, clock: Clock, signal: AbortSignal): VersionSearch {
  const breaks = new Breaks(clock)
  return { nodes, top: state.top, ...(state.bucket && { bucket: state.bucket }), pause: () => breaks.due({ signal }) }
}

/** The entry to write, and its path. Throws FOLDER_PATH_UNKNOWN, and TARGET_EXISTS if a directory or parent is in the way. */
export async function chosenVersion(
  { clock, listings }: { clock: Clock; listings: ListingCache },
  folder: OpenFolder,
  { version, names: given, signal }: { version: string; names: readonly string[]; signal: AbortSignal },
): Promise<{ names: string[]; entry: Entry }> {
  const found = await findVersion(searchOf(folder, clock, signal), version, given)
  const entry = { ...found.entry, isCopy: false }

  const names = found.isDeleted
    ? (await freePlace(new Targets(folder, listings), found.names, entry)).names
    : found.names
  await requireFileOrNothing(folder, names)
  return { names: [...names], entry }
}

/** Reserves a path for a deleted file: its own, or a numbered one. `isThere` if one of those has its content already. */
export async function freePlace(
  targets: Targets,
  names: readonly string[],
  { item }: Entry,
): Promise<{ names: string[]; isThere: boolean }> {
  const cid = item.type === 'folder' ? '' : item.cid.toString()
  const { above, contents } = await targets.directory(names.slice(0, -1))
  const wanted = names.at(-1)!

  // The search for the same content reads the whole directory, so it is left out for a free name.
  const placed = contents.find(wanted) ? placeArrival(contents, { name: wanted, cid }) : undefined
  const name = placed?.name ?? wanted
  contents.add(name, { type: item.type, cid })
  return { names: [...above, name], isThere: placed?.outcome === 'skipped' }
}
