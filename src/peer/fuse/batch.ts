// Turns the changed paths of a mount (see `Place` in inode.ts) into one atomic change of the folder, called a commit
// here. Only their net effect counts, so an editor's temporary files and renames leave no trace. Pure.
//
// A "local file" stays on this machine. `before` is the tag of the folder's version that a change replaces, or null if
// the folder has nothing at that path.
import { isDiscarded, isIntoTrash } from '../../folders/map/discarded-paths.ts'
import type { Content, Inode, Place } from './inode.ts'
import { parentOf } from './paths.ts'
import type { Attributes, Change, Stored } from './protocol.ts'

/** A copy of a `Place`'s state from the start of a batch. Programs may change the original during the commit. */
export interface BatchEntry extends Pick<Place, 'path' | 'before' | 'changes' | 'inode'> {
  place: Place
  /** The new attributes; undefined for a deletion. */
  now: (Attributes & Pick<Inode, 'copyOfMs'>) | undefined
  /** The path and version that the inode has in the folder. */
  origin: Inode['origin']
  content: Content | undefined
  /** Set once the peer has stored the content. */
  stored: Stored | undefined
  /** Set if the entry stays on this machine as a local file: `due` until that file is written. */
  local?: 'due' | 'written' | undefined
  /** The entry was a local file until now, so it goes beside the folder's entry as a conflict copy if they differ. */
  isBeside?: true | undefined
  wasVacated?: Place['wasVacated']
}

/** True if a place has uncommitted changes, and is either deleted or has content from a writer that closed it. */
export function isReady({ changes: changeCount, inode }: Place): boolean {
  const isComplete = !inode || (inode.closed !== undefined && !inode.failed)
  return changeCount > 0 && isComplete
}

export function lacksContent({ now, stored, local }: BatchEntry): boolean {
  if (local) return local === 'due'
  return now !== undefined && now.type !== 'folder' && !stored
}

/** Copies the present state of a place for a batch. */
export function take(place: Place): BatchEntry {
  const { path, before, changes, inode, wasVacated } = place
  const now = inode && { type: inode.type, mode: inode.mode, mtimeMs: inode.mtimeMs, copyOfMs: inode.copyOfMs }
  const content = inode?.closed
  return {
    place,
    path,
    before,
    changes,
    inode,
    now,
    origin: inode?.origin,
    content,
    stored: content?.stored,
    wasVacated,
  }
}

/**
 * Omits the entries whose content could not be stored. If such a file was renamed, the deletion of its old path is
 * omitted too, so that the folder never lacks the file.
 */
export function committable(batch: readonly BatchEntry[]): BatchEntry[] {
  const keptPaths = new Set(batch.filter(lacksContent).map(({ origin }) => origin?.path))
  const deletesKeptPath = ({ now, path }: BatchEntry): boolean => now === undefined && keptPaths.has(path)

  return batch.filter((entry) => !lacksContent(entry) && !deletesKeptPath(entry))
}

/** The renames within one batch. */
interface Renames {
  byPath: ReadonlyMap<string, BatchEntry>
  /** The new path of each moved directory, by its old path. */
  targets: ReadonlyMap<string, string>
}

/**
 * The changes that commit a batch. Each entry is classified in two ways:
 * - It is *moved* if it was renamed and takes its history with it. Its change then names its origin in `from`.
 * - It is *distinct* if it is unrelated to what its path had before, and so is not an edit of that.
 *
 * Suppose that `a/x` exists. After `mv a b; mkdir a; touch a/x`, the entries `b` and `b/x` are moved, and the new `a`
 * and `a/x` are distinct.
 */
export function changesOf(batch: readonly BatchEntry[]): Change[] {
  const byPath = new Map(batch.map((entry) => [entry.path, entry]))
  const renamed = batch.filter((entry) => isRenamed(entry, byPath))
  const renames = { byPath, targets: directoryTargetsOf(renamed) }
  const moved = new Set(renamed.filter((entry) => takesHistory(entry, renames)))

  return batch.map((entry) => {
    const { path, before, now, stored, origin, isBeside, wasVacated } = entry
    const isMoved = moved.has(entry)

    return {
      path,
      before,
      now: now && { ...now, stored },
      from: isMoved ? origin : undefined,
      isDistinct: before !== null && isDistinct(entry, isMoved, renames),
      isRecreated: before !== null && wasVacated && origin?.path !== path,
      isBeside,
    }
  })
}

/** True if an entry's origin is another path of this batch, and is still the version at that path. */
function isRenamed({ path, origin }: BatchEntry, byPath: Renames['byPath']): boolean {
  if (!origin || origin.path === path) return false
  return byPath.get(origin.path)?.before === origin.tag
}

function directoryTargetsOf(renamed: readonly BatchEntry[]): Renames['targets'] {
  const targets = new Map<string, string>()
  for (const { path, now, origin } of renamed) {
    if (now?.type === 'folder') targets.set(origin!.path, path)
  }
  return targets
}

/**
 * True if what a path has now is unrelated to what it had before. For a directory, that is so if a directory has moved
 * to or from the path. For anything else, it is so if the former file has left with its directory.
 */
function isDistinct(entry: BatchEntry, isMoved: boolean, renames: Renames): boolean {
  const wasMovedDirectory = renames.targets.has(entry.path)
  if (entry.now?.type === 'folder') return isMoved || wasMovedDirectory

  // The path had a directory before, so there is no former file.
  if (wasMovedDirectory) return false

  return hasLeftWithParent(entry, renames)
}

/** True if the path's former entry has left with its directory, and another directory has replaced that one. */
function hasLeftWithParent({ path, origin }: BatchEntry, { byPath, targets }: Renames): boolean {
  const parent = parentOf(path)
  const movedTo = targets.get(parent)
  if (movedTo === undefined) return false

  // If the directory went into the trash or got a backup name, the files in its replacement continue their history.
  if (isDiscarded(parent, movedTo)) return false

  const isStillFormerEntry = origin?.path === path
  if (isStillFormerEntry) return false

  return byPath.get(parent)?.now?.type === 'folder'
}

/** True if a renamed entry takes its history with it. */
function takesHistory({ path, before, now, origin, stored }: BatchEntry, renames: Renames): boolean {
  if (now?.type === 'folder') return true

  // If the old path has been filled again by an editor that keeps a backup, the history stays there. Under any other
  // name the file has left, and what has its path now must not inherit its links.
  const source = renames.byPath.get(origin!.path)!
  const isRefilled = source.now !== undefined && !hasLeftWithParent(source, renames)
  if (isRefilled) return isIntoTrash(source.path, path) || !isDiscarded(source.path, path)

  const movesWithDirectory = renames.targets.get(parentOf(source.path)) === parentOf(path)
  if (movesWithDirectory) return true

  // A file that is renamed by itself over another continues the history of the replaced file, so it is not a move.
  const replacesFile = before !== null
  if (replacesFile) return false

  // A file that was both renamed and edited in this batch counts as a new one.
  return origin!.cid === stored?.cid
}
