// The file times that show that a folder's disk is older than this machine's index of it (rollback.ts). The index has
// the last known state of each path.
import { chunksOf } from '../../../base/parallel.ts'
import { mayBeSameId } from '../../../content/files/system/file-id.ts'
import { folderLimits } from '../../limits.ts'
import { withAncestors } from '../../map/moved-directories.ts'
import { type Inspected, isInaccessible } from '../fs/inspected.ts'
import { type Inspector, statsAtOnce } from '../fs/inspector.ts'
import type { FileStat } from '../fs/user-files.ts'
import { type IndexChange, type IndexEntry, parentOf } from '../index/file-index.ts'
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
  /** What it had at indexed names just before `stat` was taken; undefined for a name that it lacked. */
  fingerprints: ReadonlyMap<string, string | undefined>
  stat: FileStat
}

/** The directory that was found in place of an indexed one, and the modification time that its parent then had. */
interface Replacement {
  fingerprint: string
  atMs: number
}

/**
 * Finds the directory times that `isOlderThanIndex` needs during one scan. A directory's time is evidence only about a
 * state that was observed before it. A stat from just before a user's rename or deletion would look like a rollback.
 */
export class RollbackEvidence {
  readonly #deps: RollbackEvidenceDeps
  #originalRoot: OriginalRoot | undefined
  /**
   * The replaced directories whose files may still be indexed as those of the previous one. The index has the paths too,
   * since a kill may come before those files are scanned. The value is undefined until the directory is examined.
   */
  readonly #replacements = new Map<string, Replacement | undefined>()
  readonly #unsaved = new Set<string>()

  constructor(deps: RollbackEvidenceDeps) {
    this.#deps = deps
    for (const path of deps.index.replacedDirectories()) this.#replacements.set(path, undefined)
  }

  /** Call it before potluck writes to the top directory, which changes its times. */
  async rememberRoot({ fingerprint, mtimeMs }: FileStat): Promise<void> {
    const { files, index, root, clock } = this.#deps
    if (this.#originalRoot?.stat.fingerprint === fingerprint) return
    for (const path of this.#replacements.keys()) this.#replacements.set(path, undefined)

    // Watching starts only afterwards, so skip the files for which the directory's time could be no evidence.
    const atMs = clock.nowMs()
    const telling = index.in('').filter((entry) => entry.item.type === 'folder' || indexedAtMs(entry) > mtimeMs)
    const fingerprints = new Map<string, string | undefined>()
    for (const entries of chunksOf(telling, statsAtOnce)) {
      const stats = await files.statAll(entries.map(({ path }) => root.at(path)))
      for (const [at, { path }] of entries.entries()) {
        const stat = stats[at]
        if (!(stat instanceof Error)) fingerprints.set(path, stat?.fingerprint)
      }
    }

    this.#originalRoot = { atMs, fingerprints, stat: await root.require() }
  }

  forgetRoot(): void {
    this.#originalRoot = undefined
  }

  /**
   * Notes a directory that is not the indexed one any more, for `wasReplacedByUser`. One that was noted before may have
   * been moved back since, while the index has the files of the other.
   */
  noteIfReplaced(inspected: Inspected): void {
    const { path, entry, diskStat, parent } = inspected
    if (diskStat?.kind !== 'folder' || !entry || !parent) return

    const { fingerprint } = diskStat
    if (entry.stat.fingerprint !== fingerprint) this.#unsaved.add(path)
    else if (!this.#replacements.has(path)) return

    // Keep the first time, because the parent's later changes say nothing about this directory.
    const noted = this.#replacements.get(path)
    if (noted?.fingerprint === fingerprint) return

    const originalTop = noted ? undefined : this.#originalRootWith(path, fingerprint)
    this.#replacements.set(path, { fingerprint, atMs: (originalTop?.stat ?? parent).mtimeMs })
  }

  /** The index changes for the replacements that were noted since the last call. */
  takeChanges(): IndexChange[] {
    const paths = [...this.#unsaved]
    this.#unsaved.clear()
    return paths.map((path) => ({ replaced: path, isPending: true }))
  }

  async forgetReplacements(): Promise<void> {
    for (const paths of chunksOf([...this.#replacements.keys()], folderLimits.editsAtOnce))
      await this.#deps.index.write(paths.map((path) => ({ replaced: path, isPending: false })))
    this.#replacements.clear()
    this.#unsaved.clear()
  }

  /**
   * Examines the directories above paths that have just been inspected, and notes the replaced ones. Returns the stats of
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
  statAbove({ path, entry, diskStat }: Inspected, directories: ReadonlyMap<string, FileStat>): FileStat | undefined {
    // A missing path counts if its top-level name was already missing. An entry that is newer than that stat never does.
    const [topLevelName = ''] = path.split('/')
    const originalTop = this.#originalRootWith(diskStat ? path : topLevelName, diskStat?.fingerprint)
    if (originalTop && indexedAtMs(entry) <= originalTop.atMs) return originalTop.stat

    let above = parentOf(path)
    while (above !== '' && !directories.has(above)) above = parentOf(above)
    return directories.get(above)
  }

  /** The top directory before potluck wrote to it, if it then had the same entry at this path. */
  #originalRootWith(path: string, fingerprint: string | undefined): OriginalRoot | undefined {
    const fingerprints = this.#originalRoot?.fingerprints
    return fingerprints?.has(path) && fingerprints.get(path) === fingerprint ? this.#originalRoot : undefined
  }

  /**
   * True if a directory above the path was moved into place at about `sinceMs` or later. Such a directory keeps its old
   * times, which looks like a rollback, but its parent gets a new modification time.
   */
  wasReplacedByUser(path: string, sinceMs: number): boolean {
    for (let above = parentOf(path); above !== ''; above = parentOf(above)) {
      const replacedAtMs = this.#replacements.get(above)?.atMs ?? 0
      if (replacedAtMs + diskLimits.timesApartMs >= sinceMs) return true
    }
    return false
  }
}
