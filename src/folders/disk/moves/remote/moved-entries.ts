// The index entries of a directory that is renamed, and the changes to the index that record the rename. A `Wanted`
// is a queued change from another machine: the item that a path should have.
import type { Wanted } from '../../../types.ts'
import { isSameItem } from '../../decide.ts'
import type { FileIndex, IndexChange, IndexEntry } from '../../index/file-index.ts'
import type { DirectoryMove } from '../../index/rows.ts'

/** An index entry in a moved directory, with the queued changes for its old and new paths. */
export interface MovedEntry {
  entry: IndexEntry
  newPath: string
  atSource: Wanted | undefined
  atTarget: Wanted | undefined
}

export function isRemoval({ item }: Wanted): boolean {
  return !item
}

/** The moved directory's entry and all entries below it. They are valid only under the disk's `turns` lock. */
export function* entriesOf(index: FileIndex, { from, to }: DirectoryMove): Generator<MovedEntry> {
  const entryOf = (entry: IndexEntry): MovedEntry => {
    const newPath = to + entry.path.slice(from.length)
    const atSource = index.wanted(entry.path)
    const atTarget = index.wanted(newPath)

    // Equal items share one object, since their CIDs take most of the memory of a large move.
    const item = atTarget?.item && isSameItem(entry.item, atTarget.item) ? atTarget.item : entry.item
    return { entry: { ...entry, item }, newPath, atSource, atTarget }
  }

  const topEntry = index.get(from)
  if (topEntry) yield entryOf(topEntry)
  yield* entriesBelow(index, from).map(entryOf)
}

export function* entriesBelow(index: FileIndex, directory: string): Generator<IndexEntry> {
  const waiting = [directory]

  for (const path of waiting) {
    for (const entry of index.in(path)) {
      yield entry
      if (entry.item.type === 'folder') waiting.push(entry.path)
    }
  }
}

/** Removes an entry's old path from the index and from the queue. */
export function departureChanges({ entry: { path }, atSource }: MovedEntry): IndexChange[] {
  const removeFromQueue = atSource ? { done: path, was: atSource } : { done: path }
  return [{ forget: path }, removeFromQueue]
}

/**
 * Indexes an entry at its new path. If it differs from the item queued there, it keeps its old version tag. It is then
 * replaced or removed later, and a local edit becomes a conflict.
 */
export function arrivalChanges({ entry: before, newPath: path, atTarget }: MovedEntry): IndexChange[] {
  const entry = { ...before, path }

  // The folder has nothing at the new path: queue the entry's removal.
  if (!atTarget?.item) return [{ entry }, { wanted: { path, item: undefined, tag: undefined } }]

  // The folder has something else there: that write stays queued.
  if (!isSameItem(entry.item, atTarget.item)) return [{ entry }]

  // The move has done the queued write: take its version, and remove it from the queue.
  const upToDate = { ...entry, tag: atTarget.tag, item: atTarget.item }
  return [{ entry: upToDate }, { done: path, was: atTarget }]
}
