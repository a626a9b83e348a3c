// The file times that show that a folder's disk is older than this machine's index of it (rollback.ts). The index has
// the last known state of each path.
import { mayBeSameId } from '../../../content/files/system/file-id.ts'
import type { Inspected } from '../fs/inspected.ts'
import type { FileStat } from '../fs/user-files.ts'
import { type IndexEntry, parentOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { type DirectoryTimesDeps, hasReliableTimes } from './directory-times.ts'

/**
 * The time of a path's last change according to its index entry, or 0 if unknown. Falls back to the time when the file
 * was received, since after a crash a file that had just arrived has no indexed change time.
 */
export function indexedAtMs(entry: IndexEntry | undefined): number {
  if (!entry) return 0
  return entry.stat.kind === 'folder' ? entry.stat.mtimeMs : entry.stat.changedMs || (entry.receivedAtMs ?? 0)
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

type Deps = Pick<DirectoryTimesDeps, 'files' | 'root'>

/** Finds the directory times that `isOlderThanIndex` needs during one scan. */
export class RollbackEvidence {
  readonly #deps: Deps
  /** The top directory's stat and names before potluck wrote to it. */
  #originalRoot: { stat: FileStat; names: Promise<ReadonlySet<string> | undefined> } | undefined
  /** Replaced directories, with the modification times of their parents. */
  readonly #replacedAtMs = new Map<string, number>()

  constructor(deps: Deps) {
    this.#deps = deps
  }

  /** Call it before potluck writes to the top directory, which changes its times. */
  rememberRoot(rootStat: FileStat): void {
    const { files, root } = this.#deps
    if (this.#originalRoot?.stat.fingerprint === rootStat.fingerprint) return

    // Not awaited, so that the listing does not delay the start of watching.
    const names = files.list(root.path).then(
      (listed) => new Set(listed.names.map((name) => name.normalize())),
      // The scan reports a root that cannot be listed.
      () => undefined,
    )
    this.#originalRoot = { stat: rootStat, names }
  }

  clear(): void {
    this.#originalRoot = undefined
    this.#replacedAtMs.clear()
  }

  /** Notes a directory that is not the indexed one any more, for `wasReplacedByUser`. */
  noteIfReplaced({ path, entry, diskStat, parent }: Inspected): void {
    const isReplaced = diskStat?.kind === 'folder' && entry && entry.stat.fingerprint !== diskStat.fingerprint
    if (!isReplaced || !parent) return

    const originalTop = parentOf(path) === '' ? this.#originalRoot?.stat : undefined
    this.#replacedAtMs.set(path, (originalTop ?? parent).mtimeMs)
  }

  /**
   * The stat of the nearest existing directory above a path. If that is the top directory, its stat from before potluck
   * wrote to it is preferred, because those writes have changed its times.
   */
  async statAbove(
    { path, diskStat, parent }: Inspected,
    cache: Map<string, FileStat | undefined>,
  ): Promise<FileStat | undefined> {
    const [topLevelName = '', ...below] = path.split('/')
    const isTopLevel = below.length === 0
    const originalRoot = this.#originalRoot

    if (originalRoot && diskStat && isTopLevel) return originalRoot.stat

    // Use the top directory's original times for a missing path only if its name was already missing then.
    if (originalRoot && !diskStat) {
      const originalNames = await originalRoot.names
      if (originalNames && !originalNames.has(topLevelName.normalize())) return originalRoot.stat
    }

    return parent ?? (await this.#nearestDirectory(parentOf(path), cache))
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

  async #nearestDirectory(path: string, cache: Map<string, FileStat | undefined>): Promise<FileStat | undefined> {
    const { files, root } = this.#deps
    if (cache.has(path)) return cache.get(path)

    // If the directory cannot be examined, the one above it stands in for it.
    let stat = await files.stat(root.at(path)).catch(() => undefined)
    if (stat?.kind !== 'folder') stat = path === '' ? undefined : await this.#nearestDirectory(parentOf(path), cache)

    cache.set(path, stat)
    return stat
  }
}
