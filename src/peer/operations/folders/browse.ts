// Lists a directory in pages and in a chosen order, so that a client need not load a large directory at once.
import { type FolderEntry, type SortKey, sortKeys } from '../../../api/folder-files.ts'
import type { PeerFolders } from '../../../api/operations.ts'
import { FoldersError } from '../../../folders/errors.ts'
import { compareTexts } from '../../../folders/map/entries.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { requireChoice, requireCount } from './arguments.ts'
import { type FolderFilesDeps, notADirectory, pathOf, unknownPath, writable } from './files.ts'
import { fileLimits } from './limits.ts'
import type { Entries, ListingCache } from './listings.ts'

let collator: Intl.Collator | undefined

/** Directories first, and `photo 2` before `photo 10`. The order is total, so pages never overlap. Pure. */
export function sortEntries(entries: Iterable<FolderEntry>, sort: SortKey, descending: boolean): FolderEntry[] {
  collator ??= new Intl.Collator('en', { numeric: true, sensitivity: 'base' })
  const { compare } = collator

  const ascending = (a: FolderEntry, b: FolderEntry): number =>
    compareBy(sort, a, b) || compare(a.name, b.name) || compareTexts(a.name, b.name)
  const inOrder = descending ? (a: FolderEntry, b: FolderEntry) => ascending(b, a) : ascending

  return [...entries].sort((a, b) => directoriesFirst(a, b) || inOrder(a, b))
}

function directoriesFirst(a: FolderEntry, b: FolderEntry): number {
  return Number(b.type === 'folder') - Number(a.type === 'folder')
}

function compareBy(sort: SortKey, a: FolderEntry, b: FolderEntry): number {
  if (sort === 'date') return a.changedMs - b.changedMs
  if (sort === 'size') return a.size - b.size
  return 0
}

export function folderBrowse(
  { operations, needFolders }: FolderFilesDeps,
  listings: ListingCache,
): PeerFolders['browse'] {
  const lastSorted = new WeakMap<Entries, { order: string; sorted: FolderEntry[] }>()

  return (name, file, options = {}) =>
    operations.run(options, async (signal) => {
      const { sort = 'name', descending = false, offset = 0, limit = fileLimits.browsedByDefault } = options
      requireChoice('sort', sort, sortKeys)
      requireCount('offset', offset)
      requireCount('limit', limit)

      using handle = await needFolders().read(name, signal)
      const { folder } = handle
      const names = pathOf(file)
      // `incomplete` says why files may be missing from the folder's list, if any may be.
      const incomplete = await folder.completeness.why(signal)

      const entryAtPath = names.length > 0 ? await folder.state.nodes.shownAt(folder.state.state.top, names) : undefined
      if (names.length > 0 && !entryAtPath)
        throw incomplete ? new FoldersError('FOLDER_INCOMPLETE', incomplete, { retryable: true }) : unknownPath(file)
      if (entryAtPath && entryAtPath.item.type !== 'folder') throw notADirectory(file)

      const { entries, version: contentVersion } = await listings.at(folder, names)
      const order = `${sort}${descending ? '-' : '+'}`
      const lastSort = lastSorted.get(entries)
      const sorted = lastSort?.order === order ? lastSort.sorted : sortEntries(entries.values(), sort, descending)
      lastSorted.set(entries, { order, sorted })

      // If the listing has changed since the client's last page, start again from the first entry.
      const version = order + contentVersion
      const isSameVersion = (options.version ?? version) === version
      const start = isSameVersion ? offset : 0
      const readOnly = whyReadOnly(folder)

      return {
        version,
        offset: start,
        total: sorted.length,
        files: sorted.reduce((sum, entry) => sum + entry.files, 0),
        size: sorted.reduce((sum, entry) => sum + entry.size, 0),
        keepMs: folder.retention.keepMs,
        ...(readOnly !== undefined && { readOnly }),
        ...(incomplete && { incomplete }),
        entries: sorted.slice(start, offset + limit).map((entry) => ({ ...entry })),
      }
    })
}

function whyReadOnly(folder: OpenFolder): string | undefined {
  try {
    writable(folder).requireRunning()
    return undefined
  } catch (error) {
    return (error as Error).message
  }
}
