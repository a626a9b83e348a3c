// The file times that show that a folder's disk is older than this machine's index of it (rollback.ts). The index has
// the last known state of each path.
import { chunksOf } from '../../../base/parallel.ts'
import { mayBeSameId } from '../../../content/files/system/file-id.ts'
import { withAncestors } from '../../map/moved-directories.ts'
import { type Inspected, isInaccessible } from '../fs/inspected.ts'
import { type Inspector, statsAtOnce } from '../fs/inspector.ts'
import type { FileStat } from '../fs/user-files.ts'
import { type IndexEntry, parentOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { type DirectoryTimesDeps, hasReliableTimes } from './directory-times.ts'

/**
 * The time of a path's last change according to its index entry, or 0 if unknown. After a crash, a file that had just
 * arrived is marked to be read again. Its `receivedAtMs` would not do: a busy program may take that after a user's edit.
 */
export function indexedAtMs(entry: IndexEntry | undefined): number {
  if (!entry) return 0

  const { stat, receivedAtMs } = entry
  if (stat.kind === 'folder') return stat.mtimeMs

  const arrivalMs = receivedAtMs === undefined ? undefined : stat.changedBeforeMarkMs
  return stat.changedMs || (arrivalMs ?? 0)
}

/**
 * True if the times on disk show that a path's current state is older than its index entry. `ancestorStat` is the stat
 * of the nearest existing directory above the path. Pure.
 */
export function isOlderThanIndex(
  { entry, diskStat, volume }: Inspected,
  ancestorStat: FileStat | undefined,
  nowMs: number,
): boolean {
  const changedMs = indexedAtMs(entry)

  // Draw no conclusion from a time that is unknown, unreliable, or from a clock that was ahead.
  if (!entry || !changedMs || changedMs > nowMs) return false
  if (!ancestorStat || !hasReliableTimes(ancestorStat, volume)) return false

  const isEarlier = (timeMs: number): boolean => timeMs + diskLimits.timesApartMs < changedMs

  // Deleting the file would have given its directory a later time.
  if (!diskStat) return isEarlier(ancestorStat.mtimeMs)
  if (diskStat.kind === 'folder') return false

  // Editing the file would have given it a later change time.
  if (isEarlier(diskStat.changedMs)) return true

  // Replacing it with another file would have given its directory a later time.
  const isReplaced =
    volume.stableInodes && entry.stat.inode !== undefined && !mayBeSameId(entry.stat.inode, diskStat.inode)
  return isReplaced && isEarlier(ancestorStat.mtimeMs)
}

export interface RollbackEvidenceDeps extends Pick<DirectoryTimesDeps, 'files' | 'index' | 'root' | 'clock'> {
  inspector: Pick<Inspector, 'at'>
}

/** The top directory before potluck wrote to it. */
interface OriginalRoot {
  /** When its examination began. */
  atMs: number
  /** Indexed names that it lacked before `stat` was taken. */
  missing: ReadonlySet<string>
  stat: FileStat
}

/**
 * Finds the directory times that `isOlderThanIndex` needs during one scan. A directory's time is evidence only about a
 * state that was observed before it. A stat from just before a user's rename or deletion would look like a rollback.
 */
export class RollbackEvidence {
  readonly #deps: RollbackEvidenceDeps
  #originalRoot: OriginalRoot | undefined
  /** Replaced directories, with the modification times of their parents. */
  readonly #replacedAtMs = new Map<string, number>()

  constructor(deps: RollbackEvidenceDeps) {
    this.#deps = deps
  }

  /** Call it before potluck writes to the top directory, which changes its times. */
  async rememberRoot({ fingerprint, mtimeMs }: FileStat): Promise<void> {
    const { files, index, root, clock } = this.#deps
    if (this.#originalRoot?.stat.fingerprint === fingerprint) return

    // Watching starts only afterwards, so skip the files whose absence could be no evidence.
    const atMs = clock.nowMs()
    const telling = index.in('').filter((entry) => entry.item.type === 'folder' || indexedAtMs(entry) > mtimeMs)
    const missing = new Set<string>()
    for (const entries of chunksOf(telling, statsAtOnce)) {
      const stats = await files.statAll(entries.map(({ path }) => root.at(path)))
      for (const [at, { path }] of entries.entries()) if (!stats[at]) missing.add(path)
    }

    this.#originalRoot = { atMs, missing, stat: await root.require() }
  }

  clear(): void {
    this.#originalRoot = undefined
    this.#replacedAtMs.clear()
  }

  /**
   * Notes a directory that is not the indexed one any more, for `wasReplacedByUser`. One that was noted before may have
   * been moved back since, while the index has the files of the other.
   */
  noteIfReplaced({ path, entry, diskStat, parent }: Inspected): void {
    if (diskStat?.kind !== 'folder' || !entry || !parent) return
    if (entry.stat.fingerprint === diskStat.fingerprint && !this.#replacedAtMs.has(path)) return

    const originalTop = parentOf(path) === '' ? this.#originalRootFor(diskStat) : undefined
    this.#replacedAtMs.set(path, (originalTop ?? parent).mtimeMs)
  }

  /**
   * Examines the directories above paths that were inspected earlier, and notes the replaced ones. Returns the stats of
   * those that exist, by path.
   */
  async examineAbove(paths: readonly Inspected[]): Promise<Map<string, FileStat>> {
    const { inspector, root } = this.#deps
    const directories = [...withAncestors(paths.map(({ path }) => parentOf(path)))].filter((path) => path !== '')

    const stats = new Map<string, FileStat>()
    for (const directory of await inspector.at(directories)) {
      // If a directory cannot be examined, the one above it stands in for it.
      if (isInaccessible(directory) || directory.diskStat?.kind !== 'folder') continue

      stats.set(directory.path, directory.diskStat)
      this.noteIfReplaced(directory)
    }
    return stats.set('', await root.require())
  }

  /**
   * The stat of the nearest of `directories` above a path. If that is the top directory, its stat from before potluck
   * wrote to it is preferred, because those writes have changed its times.
   */
  statAbove({ path, diskStat }: Inspected, directories: ReadonlyMap<string, FileStat>): FileStat | undefined {
    const [topLevelName = '', ...below] = path.split('/')

    const originalTop = diskStat && below.length === 0 ? this.#originalRootFor(diskStat) : undefined
    if (originalTop) return originalTop

    // Use the top directory's original times for a missing path only if its name was already missing then.
    if (!diskStat && this.#originalRoot?.missing.has(topLevelName)) return this.#originalRoot.stat

    let above = parentOf(path)
    while (above !== '' && !directories.has(above)) above = parentOf(above)
    return directories.get(above)
  }

  /** The top directory's original stat, unless this entry of it may have been put there later. */
  #originalRootFor(diskStat: FileStat): FileStat | undefined {
    if (!this.#originalRoot) return undefined

    const { atMs, stat } = this.#originalRoot
    const changedMs = diskStat.directoryChangedMs ?? diskStat.changedMs
    const isNewerThanRoot = changedMs > (stat.directoryChangedMs ?? 0)
    const hasChangedSince = isNewerThanRoot && changedMs + diskLimits.timesApartMs >= atMs
    return hasChangedSince ? undefined : stat
  }

  /**
   * True if a directory above the path was moved into place at about `sinceMs` or later. Such a directory keeps its old
   * times, which looks like a rollback, but its parent gets a new modification time.
   */
  wasReplacedByUser(path: string, sinceMs: number): boolean {
    for (let above = parentOf(path); above !== ''; above = parentOf(above)) {
      const replacedAtMs = this.#replacedAtMs.get(above) ?? 0
      if (replacedAtMs + diskLimits.timesApartMs >= sinceMs) return true
    }
    return false
  }
}
