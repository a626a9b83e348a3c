// Remembers the change times of the directories in which something was deleted last. Nobody can set such a time back, so an earlier one shows that the
// disk has returned to a snapshot, even if that only brings deleted files back.
import type { Clock } from '../../../base/clock.ts'
import type { Capabilities } from '../../../content/files/system/capabilities.ts'
import { type Change, folderOf, type Memory } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { Root } from '../fs/root.ts'
import type { DirectoryTime } from '../index/rows.ts'
import type { Seen, UserFiles } from '../fs/user-files.ts'
import type { Volumes } from '../fs/volumes.ts'

export interface DirectoryTimesDeps {
  files: UserFiles
  memory: Memory
  root: Root
  volumes: Volumes
  clock: Clock
}

export interface SeenDirectory {
  path: string
  seen: Seen | undefined
  volume: Capabilities | undefined
}

/** FAT, FUSE and network disks do not keep the times of directories reliably. */
export function hasReliableTimes(directory: Seen, volume: Capabilities | undefined): boolean {
  return volume !== undefined && !volume.remote && volume.timeStepMs <= 1 && !directory.isMarkWeak
}

export class DirectoryTimes {
  readonly #deps: DirectoryTimesDeps
  /** Directories from which something was removed since they were last recorded. */
  readonly #emptied = new Set<string>()

  constructor(deps: DirectoryTimesDeps) {
    this.#deps = deps
    deps.memory.onWrite((change) => {
      if ('forget' in change && this.#emptied.size < diskLimits.directoryTimesKept)
        this.#emptied.add(folderOf(change.forget))
    })
  }

  /** What to record for directories that have just been looked at. They are synced, or a power cut would look like a rollback. */
  async changesFor(directories: readonly SeenDirectory[]): Promise<Change[]> {
    const { memory, files, root } = this.#deps
    if (directories.length === 0) return []
    const before = memory.directoryTimes
    const all = new Map(before.map((one) => [one.path, one]))
    for (const { path, seen, volume } of directories)
      if (seen?.directoryChangedMs && hasReliableTimes(seen, volume))
        all.set(path, { path, mark: seen.mark, changedMs: seen.directoryChangedMs })
    const latest = [...all.values()].sort((a, b) => b.changedMs - a.changedMs).slice(0, diskLimits.directoryTimesKept)
    const added = latest.filter((one) => !before.includes(one))
    const synced = await Promise.allSettled(added.map(({ path }) => files.sync(root.at(path))))
    return added.length > 0 && synced.every(({ status }) => status === 'fulfilled') ? [{ directoryTimes: latest }] : []
  }

  /** Records the directories in which other machines have deleted. `dropsOthers`: the earlier times are no longer those of the disk. */
  async save({ dropsOthers }: { dropsOthers: boolean }): Promise<void> {
    const { memory, volumes } = this.#deps
    if (dropsOthers) await memory.write([{ directoryTimes: [] }])
    const paths = [...this.#emptied]
    this.#emptied.clear()
    const seen = await this.#lookAt(paths)
    const changes = await this.changesFor(
      paths.map((path, at) => ({ path, seen: seen[at], volume: volumes.containing(path) })),
    )
    if (changes.length > 0) await memory.write(changes)
  }

  /** The latest recorded time of a directory that has an earlier one now. */
  async lostMs(): Promise<number | undefined> {
    const { memory, clock } = this.#deps
    const recorded = memory.directoryTimes
    const seen = await this.#lookAt(recorded.map(({ path }) => path))
    const isLost = ({ mark, changedMs }: DirectoryTime, at: number): boolean =>
      seen[at]?.mark === mark &&
      (seen[at].directoryChangedMs ?? changedMs) + diskLimits.timesApartMs < changedMs &&
      changedMs <= clock.nowMs()
    return recorded.find(isLost)?.changedMs
  }

  async #lookAt(paths: readonly string[]): Promise<(Seen | undefined)[]> {
    const { files, root } = this.#deps
    const seen = paths.length > 0 ? await files.lookAll(paths.map((path) => root.at(path))) : []
    return seen.map((one) => (one instanceof Error ? undefined : one))
  }
}
