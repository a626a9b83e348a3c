// Lists a directory in pages and in a chosen order, so that a client need not load a large directory at once.
import { type FolderEntry, type SortKey, sortKeys } from '../../../api/folder-files.ts'
import type { PeerFolders } from '../../../api/operations.ts'
import { FoldersError } from '../../../folders/errors.ts'
import { compareTexts } from '../../../folders/map/entries.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { requireChoice, requireCount } from '../../ground/folders/arguments.ts'
import { type FolderFilesDeps, notADirectory, pathOf, unknownPath, writable } from '../../ground/folders/files.ts'
import { fileLimits } from '../../ground/folders/limits.ts'
import type { Entries, ListingCache } from '../../ground/folders/listings.ts'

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
  const sortedEntries = new SortedEntries()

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

      if (names.length > 0) await requireDirectory(folder, file, incomplete)

      const { entries, version: contentVersion } = await listings.at(folder, names)
      const { order, sorted } = sortedEntries.of(entries, sort, descending)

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

/** Remembers the last order of each listing, so that the next page needs no sorting. */
class SortedEntries {
  readonly #lastSorted = new WeakMap<Entries, { order: string; sorted: FolderEntry[] }>()

  /** `order` identifies the order, such as `name+` or `date-`. */
  of(entries: Entries, sort: SortKey, descending: boolean): { order: string; sorted: FolderEntry[] } {
    const order = `${sort}${descending ? '-' : '+'}`
    const last = this.#lastSorted.get(entries)
    if (last?.order === order) return last

    const result = { order, sorted: sortEntries(entries.values(), sort, descending) }
    this.#lastSorted.set(entries, result)
    return result
  }
}

/** Throws unless `file` is a directory. In an incomplete list, a missing path may yet arrive. */
async function requireDirectory(
  { state }: OpenFolder,
  file: string | undefined,
  incomplete: string | undefined,
): Promise<void> {
  const entry = await state.nodes.shownAt(state.state.top, pathOf(file))

  if (!entry && incomplete) throw new FoldersError('FOLDER_INCOMPLETE', incomplete, { retryable: true })
  if (!entry) throw unknownPath(file)
  if (entry.item.type !== 'folder') throw notADirectory(file)
}

function whyReadOnly(folder: OpenFolder): string | undefined {
  try {
    writable(folder).requireRunning()
    return undefined
  } catch (error) {
    return (error as Error).message
  }
}
