// Finds writes that no watcher reports: those through a hard link outside the folder, or through a memory map. It works
// in periodic rounds. A round only asks for the attributes of indexed files, which the kernel answers from its cache.
// Listing directories would update their access times.
import type { Abortable } from '../../../base/abort.ts'
import { Lru } from '../../../base/lru.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { isSameStat } from '../decide.ts'
import { statsAtOnce } from '../fs/inspector.ts'
import type { FileStat } from '../fs/user-files.ts'
import type { IndexEntry } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { DiskParts } from '../parts.ts'

interface UnseenWritesDeps extends Pick<DiskParts, 'files' | 'index' | 'root'> {
  onChanged: (path: string) => void
}

/** A folder with at most this many files is *small*, and is checked completely in every round. */
const smallFilesMax = diskLimits.promptFilesMax

export class UnseenWrites {
  readonly #deps: UnseenWritesDeps
  /** The last path of the previous round, if that did not reach the end. */
  #after: string | undefined
  /**
   * The last reported stats. A held or unreadable file keeps differing from the index, but is reported once per change.
   */
  readonly #reported = new Map<string, FileStat>()
  /** Files that were recently changed here. In a large folder they are checked in every round. */
  readonly #recentlyChanged = new Lru<string, string>(diskLimits.likelyFilesMax)
  /** The folder is too large to be checked in one round. */
  #isLarge = false
  /** The number of files checked since the rounds last started from the first path. */
  #checkedInCycle = 0
  /** The number of *cold* rounds: those that missed the kernel's cache, and had to read from the device. */
  #coldRounds = 0
  /** The number of rounds since the last cold one. */
  #warmRounds = 0
  /** The process's count of device reads at the end of the previous round. */
  #readsAfterRound: number | undefined

  constructor(deps: UnseenWritesDeps) {
    this.#deps = deps
    deps.index.onWrite((change) => {
      if ('entry' in change && change.entry.mayChangeUnseen)
        this.#recentlyChanged.set(change.entry.path, change.entry.path)
    })
  }

  /** Resumes the rounds after a full scan, which has brought the attributes back into the kernel's cache. */
  afterScan(fileCount: number): void {
    this.#isLarge = fileCount > smallFilesMax
    this.#coldRounds = 0
    this.#reported.clear()
  }

  /**
   * Checks all files of a small folder, or the next slice of a large one. Once `coldRoundsMax` rounds have had to read
   * from the device, it does nothing until the next scan, so that the disk can sleep.
   */
  async round(options: Abortable = {}): Promise<void> {
    const { files } = this.#deps
    if (this.#coldRounds >= diskLimits.coldRoundsMax) return

    const readsBefore = files.deviceReads?.()
    // Device reads are counted for the whole process. Attribute them to this round only if there were none since the
    // previous round.
    const wasQuiet = readsBefore === this.#readsAfterRound
    await this.#check(options)
    this.#readsAfterRound = files.deviceReads?.()

    const isCold = wasQuiet && this.#readsAfterRound !== readsBefore
    if (isCold) this.#noteColdRound()
    else this.#noteWarmRound()
  }

  #noteColdRound(): void {
    this.#coldRounds++
    this.#warmRounds = 0
  }

  /** A long series of warm rounds cancels the cold ones before it. */
  #noteWarmRound(): void {
    this.#warmRounds++
    if (this.#warmRounds >= diskLimits.warmRoundsLeast) this.#coldRounds = 0
  }

  async #check(options: Abortable): Promise<void> {
    const { index } = this.#deps
    const recentEntries = this.#isLarge
      ? [...this.#recentlyChanged.values()].flatMap((path) => index.get(path) ?? [])
      : []
    if (recentEntries.length > 0) await this.#compare(recentEntries, options)

    // Ask for one file more than a small folder can have, to notice when it has become large.
    const limit = this.#isLarge ? diskLimits.sliceFiles : smallFilesMax + 1
    const entries = index.all(this.#after).filter(({ stat }) => stat.kind === 'file')
    let checked = 0
    for (const group of chunksOf(entries.take(limit), statsAtOnce)) {
      await this.#compare(group, options)
      checked += group.length
      this.#checkedInCycle += group.length
      this.#after = group.at(-1)!.path
    }

    const hasReachedEnd = checked < limit
    this.#isLarge = !hasReachedEnd || this.#checkedInCycle > smallFilesMax
    if (hasReachedEnd) {
      this.#after = undefined
      this.#checkedInCycle = 0
    }
  }

  async #compare(entries: readonly IndexEntry[], { signal }: Abortable): Promise<void> {
    const { files, root, onChanged } = this.#deps
    const found = await files.statAll(entries.map(({ path }) => root.at(path)))
    signal?.throwIfAborted()

    for (const [at, { path, stat }] of entries.entries()) {
      const diskStat = found[at]
      // The index adds a fingerprint of a database's journal to its stat. A plain stat from the disk has none.
      const indexedStat = { ...stat, journal: undefined }
      if (!diskStat || diskStat instanceof Error || isSameStat(indexedStat, diskStat)) {
        this.#reported.delete(path)
      } else if (!isSameStat(this.#reported.get(path), diskStat)) {
        this.#reported.set(path, diskStat)
        this.#recentlyChanged.set(path, path)
        onChanged(path)
      }
    }
  }
}
