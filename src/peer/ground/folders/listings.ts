// Caches the listings of a folder's directories, and updates them from the differences between states. Paging through a
// large directory, or uploading into it, therefore usually reads it only once.

import type { FolderEntry } from '../../../api/folder-files.ts'
import { Lru } from '../../../base/lru.ts'
import type { Nodes } from '../../../folders/map/nodes.ts'
import { type Shown, shownIn } from '../../../folders/map/shown.ts'
import type { Directory } from '../../../folders/map/types.ts'
import { isMarkerIn } from '../../../folders/objects/markers.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { fileLimits } from './limits.ts'

export type Entries = ReadonlyMap<string, FolderEntry>

interface Listing {
  directory: Directory
  entries: Entries
}

export class ListingCache {
  /** The cost of a listing is its number of entries, plus 10 so that empty ones count too. */
  readonly #cached = new Lru<string, Listing>(fileLimits.entriesCached, ({ entries }) => entries.size + 10)

  /**
   * A directory's entries by name; empty if the path is not a directory. The same `Map` object is returned for as long
   * as the directory is unchanged and cached.
   */
  async at({ options, state }: OpenFolder, names: readonly string[]): Promise<{ entries: Entries; version: string }> {
    const { nodes } = state
    const directory = names.length === 0 ? state.state.top : (await nodes.shownAt(state.state.top, names))?.below
    if (!directory) return { entries: new Map(), version: '' }

    const key = [options.id, ...names].join('/')
    const cachedListing = this.#cached.get(key)
    // If the update fails, read the whole directory. The earlier state's blocks may have been garbage collected.
    const updated = cachedListing && (await update(nodes, cachedListing, directory, names).catch(() => undefined))
    const entries = updated ?? entriesOf(shownIn(await nodes.rows(directory.names)), names)

    this.#cached.set(key, { directory, entries })
    return { entries, version: directory.names.toString() }
  }
}

function entriesOf(children: readonly Shown[], names: readonly string[]): Entries {
  const entries = new Map<string, FolderEntry>()
  for (const shown of children) {
    if (!isMarkerIn(names, shown)) entries.set(shown.name, entryOf(shown))
  }

  return entries
}

/** Brings a cached listing up to date. Undefined if there are conflict copies, whose names depend on other entries. */
async function update(
  nodes: Nodes,
  before: Listing,
  directory: Directory,
  names: readonly string[],
): Promise<Entries | undefined> {
  if (before.directory.names.equals(directory.names)) return before.entries

  const hasConflictCopies = before.directory.odd + directory.odd > 0
  if (hasConflictCopies) return undefined

  const entries = new Map(before.entries)
  for await (const differences of nodes.differences(before.directory.names, directory.names)) {
    for (const [name, _oldRow, newRow] of differences) {
      const [shown] = newRow ? shownIn([[name, newRow]]) : []
      if (shown && !isMarkerIn(names, shown)) entries.set(name, entryOf(shown))
      else entries.delete(name)
    }
  }

  return entries
}

export function entryOf(shown: Shown): FolderEntry {
  const { name, item, below, isCopy } = shown
  const content =
    item.type === 'folder'
      ? { cid: below?.unixfsRoot.toString() ?? null, size: below?.bytes ?? 0, files: below?.files ?? 0 }
      : { cid: item.cid.toString(), size: item.sizeBytes, files: 1 }

  return { name, type: item.type, ...content, changedMs: changedMsOf(shown), conflict: isCopy }
}

function changedMsOf({ item, below, entries }: Shown): number {
  if (below?.latestMs !== undefined) return below.latestMs
  if (item.type === 'file') return item.mtimeMs
  return Math.max(0, ...entries.map(({ atMs }) => atMs))
}
