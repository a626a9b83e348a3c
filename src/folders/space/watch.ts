// Keeps current files flowing when earlier versions fill the disk of the home. The folder then becomes lean on this machine until
// there is room again. Its blocks go as those of any lean folder do: only after other machines have proven their copies.
import { backOffMs } from '../../base/backoff.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { StepResult, Worker } from '../../base/worker.ts'
import { limits } from '../../core/limits.ts'
import { times } from '../../core/times.ts'
import { type DiskSpace, reserveOf, spareOf } from '../../content/store/disk-space.ts'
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

/** A lean machine is no copy of the current files either, so a small history is no reason. Pure. */
export function isHistoryToBlame({ currentBytes, historyBytes }: Sizes, space: DiskSpace): boolean {
  // Nor is it one that all disks are missing.
  return space.totalBytes > 0 && historyBytes >= Math.max(1, reserveOf(space), currentBytes / 10)
}

/** With a margin, so that the folder does not switch back and forth. Pure. */
export function fitsAgain({ currentBytes, historyBytes }: Sizes, space: DiskSpace): boolean {
  return spareOf(space) >= 1.25 * (currentBytes + historyBytes) + reserveOf(space)
}

export class SpaceWatch implements Worker {
  readonly name = 'space for folders'
  readonly #folders: Folders
  readonly #headroom: Headroom
  readonly #log: Log
  /** By folder ID, the most spare bytes with which it was told to try. What a failed attempt stored is freed again and again. */
  readonly #triedWith = new Map<string, number>()
  #ids = new Set<string>()
  /** Steps since a folder became lean, or since the start, that have asked for a collection. */
  #collections = 0
  #isIdle = true

  constructor(folders: Folders, { headroom, log }: { headroom: Headroom; log: Log }) {
    this.#folders = folders
    this.#headroom = headroom
    this.#log = log
  }

  onWork(wake: () => void): void {
    // While a folder waits, this looks regularly anyway.
    this.#headroom.refusals.add(() => void (this.#isIdle && wake()))
  }

  status(): string {
    return `${this.#headroom.refused.size} folders wait for space in the store`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { refused } = this.#headroom
    const open = this.#folders.all()
    // Each private folder has a watch of its own beside that of the plain ones.
    const ids = new Set(open.map(({ options }) => options.id))
    for (const closed of this.#ids.difference(ids)) refused.delete(closed)
    this.#ids = ids
    for (const folder of open.filter(
      ({ options }) => !options.isPaused && (options.isShort || refused.has(options.id)),
    ))
      await this.#check(folder, signal).catch((error: unknown) => {
        signal.throwIfAborted()
        this.#log.debug(`the space for ${folder.options.name} was not checked: ${sentenceOf(error)}`)
      })
    this.#isIdle = ids.isDisjointFrom(refused)
    if (!this.#isIdle) return { next: 'later', delayMs: times.fullDiskLookMs }
    if (!this.#folders.all().some(({ options }) => options.isShort))
      return { next: 'later', delayMs: times.spaceAgainMs }
    // The blocks are released group by group as proofs arrive, and a disk that has its reserve is under no pressure to collect them.
    this.#headroom.collect()
    return {
      next: 'later',
      delayMs: backOffMs(++this.#collections, { firstMs: times.collectSoonMs, mostMs: 6 * times.spaceAgainMs }),
    }
  }

  /** True if the folder no longer waits, or has been told to try again because there is more room than it had before. */
  async #goesOn(
    { options: { id }, disk, state }: OpenFolder,
    spareBytes: number,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { failure, missing, pending, state: doing } = disk.status()
    if (
      state.roots.keeps !== 'all' ||
      (doing !== 'scanning' && !pending && failure === undefined && missing.files === 0)
    ) {
      this.#headroom.refused.delete(id)
      this.#triedWith.delete(id)
      return true
    }
    if (
      spareBytes < this.#headroom.refused.get(id)! ||
      spareBytes < (this.#triedWith.get(id) ?? 0) + limits.blockBytesMax
    )
      return false
    this.#triedWith.set(id, spareBytes)
    await disk.scan({ signal })
    return true
  }

  async #check(folder: OpenFolder, signal: AbortSignal): Promise<void> {
    const { name, id, isShort } = folder.options
    const { refused } = this.#headroom
    const space = await this.#headroom.space()
    if (refused.has(id) && (await this.#goesOn(folder, spareOf(space), signal))) return
    const currentBytes = folder.state.state.top?.bytes ?? 0
    if (isShort && !fitsAgain({ currentBytes, historyBytes: 0 }, space)) return
    const sizes = { currentBytes, historyBytes: (await historyOfFolder(folder, { signal })).bytes }
    if (isShort) {
      if (fitsAgain(sizes, space)) await this.#folders.configure(name, { lean: false, isShort: false }, { signal })
    } else if (isHistoryToBlame(sizes, space) && (await folder.replication.isOnAnotherMachine())) {
      await this.#folders.configure(name, { lean: true, isShort: true }, { signal })
      this.#collections = 0
      this.#log.warn(`the store's disk is full, so the folder '${name}' leaves its versions to other machines`)
    }
  }
}
