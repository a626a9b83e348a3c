// Recognizes evicted files (see stubs.ts) that the shared folder has moved to where their stubs already are, and builds
// their index entries for the new paths. `index.wanted` is the queue of changes that have yet to be applied to the
// disk.
import { isSameItem } from '../decide.ts'
import { type FileIndex, type IndexEntry, parentOf } from '../index/file-index.ts'
import type { KnownPaths, Stub } from './stub-matcher.ts'

interface StubPlaces extends KnownPaths {
  /** The paths of the evicted files that are not in the index, by the inodes of their stubs. */
  pathByInode: ReadonlyMap<Stub['inode'], string>
}

/** The new entries of withheld paths that have moved to their stubs, by new path. Each needs an indexed parent. */
export function entriesAtStubs(index: FileIndex, places: StubPlaces): Map<string, IndexEntry> {
  const movedEntries = new Map<string, IndexEntry>()
  // Sorted, so that a directory comes before its contents.
  for (const path of [...places.withheldDeletions].sort()) {
    const entry = movedEntry(index, path, places)
    if (!entry) continue

    const parent = parentOf(entry.path)
    if (movedEntries.has(parent) || index.get(parent)) movedEntries.set(entry.path, entry)
  }
  return movedEntries
}

/** The new entry of a path that is queued for removal, if the same item is queued where its stub is. */
function movedEntry(index: FileIndex, from: string, { stubInodes, pathByInode }: StubPlaces): IndexEntry | undefined {
  const entry = index.get(from)
  const removal = index.wanted(from)
  const inode = stubInodes.get(from)
  const isRemovalQueued = removal !== undefined && !removal.item
  if (!entry || !isRemovalQueued || !pathByInode.has(inode)) return undefined

  // What iCloud evicted may be a package that contains `from`. If `a.pages` has moved to `docs/a.pages`, then
  // `a.pages/data` is at `docs/a.pages/data`. All paths in a package have the inode of the package's stub.
  let evictedRoot = from
  while (stubInodes.get(parentOf(evictedRoot)) === inode) evictedRoot = parentOf(evictedRoot)
  const pathInPackage = from.slice(evictedRoot.length)
  const path = pathByInode.get(inode) + pathInPackage

  const { item, tag } = index.wanted(path) ?? {}
  if (!item || !isSameItem(entry.item, item) || index.get(path)) return undefined
  return { ...entry, path, tag }
}
