// Makes the fetches of a folder's replicas wait until this machine's disk has fetched its files. Users are waiting for
// those files. They also make up most of the missing blocks, which are then not fetched twice.

import { sleep } from '../../base/clock.ts'
import type { FolderSet } from '../../content/pins/folder-set.ts'
import { times } from '../../core/times.ts'
import { FoldersError } from '../errors.ts'
import { folderLimits } from '../limits.ts'
import type { OwningFolder, ReplicationDeps } from './types.ts'

export class DiskFirst {
  readonly #folder: OwningFolder
  readonly #deps: Pick<ReplicationDeps, 'clock'>
  readonly #set: FolderSet
  /** The monotonic time since which fetching replicas has been waiting for the disk's own fetches. */
  #yieldingSinceMs: number | undefined
  /** Set once the disk has begun or finished fetching its first files. It is never cleared. */
  #hasDiskBegun = false

  constructor(folder: OwningFolder, deps: Pick<ReplicationDeps, 'clock'>, set: FolderSet) {
    this.#folder = folder
    this.#deps = deps
    this.#set = set
  }

  /** Waits for at most `diskFirstMs`. `isLarge` is true for the fetch of a large group. Throws FOLDER_PAUSED. */
  async wait(signal: AbortSignal, isLarge = false): Promise<void> {
    const { clock } = this.#deps
    const { disk, options } = this.#folder
    if (options.isPaused)
      throw new FoldersError(
        'FOLDER_PAUSED',
        `the folder '${options.name}' is paused on the machine that should fetch this copy`,
      )

    while (disk.isFetching || (isLarge && this.#awaitsFirstFiles())) {
      this.#yieldingSinceMs ??= clock.monotonicMs()
      if (clock.monotonicMs() - this.#yieldingSinceMs >= folderLimits.diskFirstMs) return
      await sleep(clock, times.folderDiskPollMs, signal)
    }
    this.#yieldingSinceMs = undefined
  }

  /**
   * True until the disk of a private folder starts fetching. The groups are known before the state; if they were
   * fetched first, the content would be stored twice, encrypted and as plaintext.
   */
  #awaitsFirstFiles(): boolean {
    const { state: shared, options } = this.#folder
    if (!this.#set.isSealed || options.path === undefined || this.#hasDiskBegun) return false

    const hasFiles = Boolean(shared.state.top?.files)
    if (!hasFiles) return true

    // `done` is the last root that the disk has written completely.
    const isWritten = shared.done === shared.root
    this.#hasDiskBegun = isWritten || this.#folder.disk.isFetching === true
    return !this.#hasDiskBegun
  }
}
