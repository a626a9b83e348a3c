// Keeps current files synchronizing when earlier versions fill the store's disk. The folder then becomes *lean* on this
// machine (kept only as files, without a copy in the store) until there is room again. As with any lean folder, its
// blocks are released only after other machines have proven their copies.
//
// The option `isShort` marks a folder that this worker, and not the user, has made lean. `headroom.refused` has the
// folders whose last request for space was refused, with the bytes that they asked for.
import { backOffMs } from '../../base/backoff.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { StepResult, Worker } from '../../base/worker.ts'
import { limits } from '../../core/limits.ts'
import { type DiskSpace, lackingBesideTwoReserves, reserveOf, spareOf } from '../../core/reserves.ts'
import { times } from '../../core/times.ts'
import { counted } from '../../core/units.ts'
import { folderLimits } from '../limits.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import type { LocalOptions } from '../registry/open-options.ts'
import type { Headroom } from './headroom.ts'
import { historyOfFolder } from './history-size.ts'

interface Folders {
  all(): OpenFolder[]
  configure(name: string, changes: LocalOptions, options: { signal: AbortSignal }): Promise<OpenFolder>
}

interface Sizes {
  currentBytes: number
  historyBytes: number
}

const collectionPauseMaxMs = 6 * folderLimits.spaceRecheckMs

/**
 * True if the history is large enough to justify becoming lean, which also gives up a copy of the current files. Pure.
 */
export function isHistoryToBlame({ currentBytes, historyBytes }: Sizes, space: DiskSpace): boolean {
  // A total of zero means that all disks are missing, which becoming lean would not fix.
  const hasDisk = space.totalBytes > 0
  if (!hasDisk) return false

  // The history must be as large as the disk's reserve, and as a tenth of the current files.
  const historyBytesMin = Math.max(1, reserveOf(space), currentBytes / 10)
  return historyBytes >= historyBytesMin
}

/** True if the folder fits with a margin, which keeps it from switching back and forth. Pure. */
export function fitsAgain({ currentBytes, historyBytes }: Sizes, space: DiskSpace): boolean {
  return lackingBesideTwoReserves(space, 1.25 * (currentBytes + historyBytes)) <= 0
}

export class SpaceWatch implements Worker {
  readonly name = 'space for folders'
  readonly #folders: Folders
  readonly #headroom: Headroom
  readonly #log: Log
  /**
   * The spare bytes at each folder's last retry, by folder ID. The next retry waits until more than that is free.
   * Otherwise freeing the blocks of a failed attempt would trigger retries forever.
   */
  readonly #spareBytesAtRetry = new Map<string, number>()
  /** The folders that were open at the last step. */
  #ids = new Set<string>()
  /**
   * The number of garbage collections requested since a folder became lean or the worker started. The delay between
   * them grows with it.
   */
  #collectionCount = 0
  #isAnyFolderWaiting = false

  constructor(folders: Folders, { headroom, log }: { headroom: Headroom; log: Log }) {
    this.#folders = folders
    this.#headroom = headroom
    this.#log = log
  }

  onWork(wake: () => void): void {
    // A new refusal wakes this worker, unless it already polls for a folder that waits for space.
    this.#headroom.refusals.add(() => {
      if (!this.#isAnyFolderWaiting) wake()
    })
  }

  status(): string {
    return `${counted(this.#headroom.refused.size, 'folder waits', 'folders wait')} for space in the store`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { refused } = this.#headroom
    const open = this.#folders.all()

    // Clear only this watch's own folders: each private folder has a separate `SpaceWatch`, and all share `refused`.
    const ids = new Set(open.map(({ options }) => options.id))
    for (const closed of this.#ids.difference(ids)) refused.delete(closed)
    this.#ids = ids

    const lackSpace = open.filter(({ options }) => !options.isPaused && (options.isShort || refused.has(options.id)))
    for (const folder of lackSpace) {
      await this.#check(folder, signal).catch((error: unknown) => {
        signal.throwIfAborted()
        this.#log.debug(`the space for ${folder.options.name} could not be checked: ${sentenceOf(error)}`)
      })
    }

    this.#isAnyFolderWaiting = ids.values().some((id) => refused.has(id))
    if (this.#isAnyFolderWaiting) return { next: 'later', delayMs: times.fullDiskPollMs }

    const hasMadeAnyLean = this.#folders.all().some(({ options }) => options.isShort)
    if (!hasMadeAnyLean) return { next: 'later', delayMs: folderLimits.spaceRecheckMs }

    // Request garbage collection repeatedly: blocks are released group by group as proofs arrive, and a disk that
    // still has its reserve does not trigger one itself.
    this.#headroom.collect()
    this.#collectionCount++
    const waits = { firstMs: times.collectSoonMs, mostMs: collectionPauseMaxMs }
    return { next: 'later', delayMs: backOffMs(this.#collectionCount, waits) }
  }

  /** Scans a refused folder again if it still needs space, and there is more room than before. */
  async #retryIfRoom(
    { options: { id }, disk, state }: OpenFolder,
    spareBytes: number,
    signal: AbortSignal,
  ): Promise<'not needed' | 'no room' | 'retried'> {
    const { failure, missing, pending, state: diskState } = disk.status()
    const hasCaughtUp = diskState !== 'scanning' && !pending && failure === undefined && missing.files === 0
    const keepsAllInStore = state.roots.keeps === 'all'
    if (!keepsAllInStore || hasCaughtUp) {
      this.#headroom.refused.delete(id)
      this.#spareBytesAtRetry.delete(id)
      return 'not needed'
    }

    const neededBytes = this.#headroom.refused.get(id)!
    const triedBytes = this.#spareBytesAtRetry.get(id) ?? 0
    const hasMoreRoom = spareBytes >= triedBytes + limits.blockBytesMax
    if (spareBytes < neededBytes || !hasMoreRoom) return 'no room'

    this.#spareBytesAtRetry.set(id, spareBytes)
    await disk.scan({ signal })
    return 'retried'
  }

  /**
   * Retries a folder that was refused space. If there is no room for that, or the folder was not refused, this decides
   * whether it must become lean, or can stop being lean.
   */
  async #check(folder: OpenFolder, signal: AbortSignal): Promise<void> {
    const { name, id, isShort: wasMadeLean } = folder.options
    const { refused } = this.#headroom
    const space = await this.#headroom.space()

    if (refused.has(id)) {
      const outcome = await this.#retryIfRoom(folder, spareOf(space), signal)
      if (outcome !== 'no room') return
    }

    const currentBytes = folder.state.state.top?.bytes ?? 0
    // Measuring the history is costly, so skip it if not even the current files fit.
    if (wasMadeLean && !fitsAgain({ currentBytes, historyBytes: 0 }, space)) return

    const history = await historyOfFolder(folder, { signal })
    const sizes = { currentBytes, historyBytes: history.bytes }

    if (wasMadeLean) {
      if (fitsAgain(sizes, space)) await this.#folders.configure(name, { lean: false, isShort: false }, { signal })
    } else if (isHistoryToBlame(sizes, space) && (await folder.replication.isOnAnotherMachine())) {
      await this.#makeLean(name, signal)
    }
  }

  async #makeLean(name: string, signal: AbortSignal): Promise<void> {
    await this.#folders.configure(name, { lean: true, isShort: true }, { signal })
    this.#collectionCount = 0
    this.#log.warn(
      `the store's disk is full, so the folder '${name}' relies on other machines to store its earlier versions`,
    )
  }
}
