// Records the ctimes of the directories with the latest deletions. No program can set a ctime back, so an earlier one
// shows that the disk was rolled back to a file system snapshot, even if that only restored deleted files.
import type { Clock } from '../../../base/clock.ts'
import type { Capabilities } from '../../../content/files/system/capabilities.ts'
import type { Root } from '../fs/root.ts'
import type { FileStat, UserFiles } from '../fs/user-files.ts'
import type { Volumes } from '../fs/volumes.ts'
import { type FileIndex, type IndexChange, parentOf } from '../index/file-index.ts'
import type { DirectoryTime } from '../index/rows.ts'
import { diskLimits } from '../limits.ts'

export interface DirectoryTimesDeps {
  files: UserFiles
  index: FileIndex
  root: Root
  volumes: Volumes
  clock: Clock
}

export interface DirectoryStat {
  path: string
  stat: FileStat | undefined
  volume: Capabilities | undefined
}

/** False on FAT, FUSE and network disks, which do not keep the times of directories reliably. */
export function hasReliableTimes(directory: FileStat, volume: Capabilities | undefined): boolean {
  return volume !== undefined && !volume.remote && volume.timeStepMs <= 1 && !directory.isFingerprintWeak
}

export class DirectoryTimes {
  readonly #deps: DirectoryTimesDeps
  /** Directories from which something was removed since they were last recorded. */
  readonly #withDeletions = new Set<string>()

  constructor(deps: DirectoryTimesDeps) {
    this.#deps = deps
    deps.index.onWrite((change) => {
      if ('forget' in change && this.#withDeletions.size < diskLimits.directoryTimesKept)
        this.#withDeletions.add(parentOf(change.forget))
    })
  }

  /**
   * The index changes that record the ctimes of directories that were just inspected. The directories are synced first,
   * or a power cut would look like a rollback.
   */
  async changesFor(directories: readonly DirectoryStat[]): Promise<IndexChange[]> {
    const { index, files, root } = this.#deps
    if (directories.length === 0) return []

    const recordedTimes = index.directoryTimes
    const byPath = new Map(recordedTimes.map((time) => [time.path, time]))
    for (const { path, stat, volume } of directories) {
      if (!stat?.directoryChangedMs || !hasReliableTimes(stat, volume)) continue
      byPath.set(path, { path, fingerprint: stat.fingerprint, changedMs: stat.directoryChangedMs })
    }

    const newestFirst = [...byPath.values()].sort((a, b) => b.changedMs - a.changedMs)
    const keptTimes = newestFirst.slice(0, diskLimits.directoryTimesKept)
    const newTimes = keptTimes.filter((time) => !recordedTimes.includes(time))

    const synced = await Promise.allSettled(newTimes.map(({ path }) => files.sync(root.at(path))))
    const areDurable = synced.every(({ status }) => status === 'fulfilled')
    return newTimes.length > 0 && areDurable ? [{ directoryTimes: keptTimes }] : []
  }

  /**
   * Records the directories with recent deletions. `dropsOthers` first discards all recorded times, after a rollback.
   */
  async save({ dropsOthers }: { dropsOthers: boolean }): Promise<void> {
    const { index, volumes } = this.#deps
    if (dropsOthers) await index.write([{ directoryTimes: [] }])

    const paths = [...this.#withDeletions]
    this.#withDeletions.clear()

    const stats = await this.#statAll(paths)
    const directories = paths.map((path, at) => ({ path, stat: stats[at], volume: volumes.containing(path) }))
    const changes = await this.changesFor(directories)
    if (changes.length > 0) await index.write(changes)
  }

  /** Detects a rollback: returns the latest recorded ctime whose directory now shows an earlier one, if any. */
  async lostMs(): Promise<number | undefined> {
    const { index, clock } = this.#deps
    const recorded = index.directoryTimes
    const stats = await this.#statAll(recorded.map(({ path }) => path))

    const isSetBack = ({ fingerprint, changedMs }: DirectoryTime, at: number): boolean => {
      const stat = stats[at]
      if (stat?.fingerprint !== fingerprint) return false

      const currentMs = stat.directoryChangedMs ?? changedMs
      return currentMs + diskLimits.timesApartMs < changedMs && changedMs <= clock.nowMs()
    }
    return recorded.find(isSetBack)?.changedMs
  }

  async #statAll(paths: readonly string[]): Promise<(FileStat | undefined)[]> {
    const { files, root } = this.#deps
    const stats = paths.length > 0 ? await files.statAll(paths.map((path) => root.at(path))) : []
    return stats.map((result) => (result instanceof Error ? undefined : result))
  }
}
