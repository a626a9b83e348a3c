// Distinguishes crash damage from edits. Some disks acknowledge a sync that they have not done, so that a power cut
// leaves a received file missing, short or zeroed. Such a file is written again, and the damage is not shared.
//
// A "remnant" is what is left of such a file. A file is "in doubt" if it was received so shortly before the last stop
// that it may not have reached the disk. The steps are:
// 1. While files arrive, `written` notes in the index when and where they were written.
// 2. At the next start, `suspect` finds the files in doubt, and has them written again or read again.
// 3. For a file that differs from the index, `repairOf` decides whether it is a remnant or a user's edit.
// 4. After a full scan, `settle` ends the doubt.

import type { CID } from 'multiformats/cid'
import { Breaks } from '../../../base/breaks.ts'
import type { Clock } from '../../../base/clock.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { folderLimits } from '../../limits.ts'
import { tagOf } from '../../map/tags.ts'
import type { Item, Wanted } from '../../types.ts'
import { isSameContent } from '../decide.ts'
import type { Inspected } from '../fs/inspected.ts'
import type { FileStat } from '../fs/user-files.ts'
import { type IndexChange, type IndexEntry, nameOf, parentOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { toBeRead } from './bit-rot.ts'
import { isTruncatedOrZeroed, type RemnantDeps, wasDamagedAfterIndexing, wasDamagedBeforeIndexing } from './remnants.ts'
import { hasOnlyZeroedOrWritten } from './sectors.ts'

interface CrashDamageDeps extends RemnantDeps {
  clock: Clock
}

export class CrashDamage {
  readonly #deps: CrashDamageDeps
  /** Files received after this time are in doubt. Infinite while none is. */
  #doubtSinceMs = Number.POSITIVE_INFINITY
  /** The process or the disk went away without closing the folder. */
  #hasCrashed = false
  /** When each directory, or one below it, was last written to. */
  readonly #lastWriteByDirectory = new Map<string, number>()
  /**
   * When the map above last overflowed and was cleared. While that is recent, any directory may have a recent write.
   */
  #lastOverflowMs = Number.NEGATIVE_INFINITY
  /** The mount ID of the root's disk at startup, or when the disk came back. */
  #mountId: string | undefined

  constructor(deps: CrashDamageDeps) {
    this.#deps = deps

    const { lastWrite } = deps.index
    if (lastWrite && !lastWrite.directories) this.#lastOverflowMs = lastWrite.atMs
    for (const directory of lastWrite?.directories ?? []) this.#lastWriteByDirectory.set(directory, lastWrite!.atMs)
  }

  /** True until the files received before a crash have been checked. */
  get hasCrashed(): boolean {
    return this.#hasCrashed
  }

  /** The index change to write together with the files that have just been written to these directories. */
  written(directories: Iterable<string>): IndexChange {
    const atMs = this.#deps.clock.nowMs()
    const isRecent = (timeMs: number): boolean => atMs - timeMs <= diskLimits.writtenBackMs

    for (const [directory, timeMs] of this.#lastWriteByDirectory) {
      if (!isRecent(timeMs)) this.#lastWriteByDirectory.delete(directory)
    }
    for (const directory of directories) this.#markWithAncestors(directory, atMs)

    if (this.#lastWriteByDirectory.size > diskLimits.recentDirectoriesMax) {
      this.#lastWriteByDirectory.clear()
      this.#lastOverflowMs = atMs
    }

    // Without a list of directories, the next start checks all of them.
    const isListComplete = !isRecent(this.#lastOverflowMs)
    const recentDirectories = isListComplete ? [...this.#lastWriteByDirectory.keys()] : undefined
    return { lastWrite: { atMs, isClosed: false, directories: recentDirectories, mount: undefined } }
  }

  #markWithAncestors(directory: string, atMs: number): void {
    // The root is its own parent, so this ends there at the latest.
    let path = directory
    while (this.#lastWriteByDirectory.get(path) !== atMs) {
      this.#lastWriteByDirectory.set(path, atMs)
      path = parentOf(path)
    }
  }

  /**
   * Checks the recently received files. Those that were lost are queued again. The others are marked to be read again,
   * which is skipped if their disk has stayed mounted since a clean stop. Call it at startup or when the disk returns,
   * before a write changes directory times.
   */
  async suspect({ device }: FileStat): Promise<void> {
    const { index, files, root } = this.#deps
    const { lastWrite } = index
    const mountBefore = this.#mountId
    this.#mountId = await files.mountInstanceOf?.(device)

    const hasFilesInDoubt = Number.isFinite(this.#doubtSinceMs)
    const isAlreadyChecked = hasFilesInDoubt && this.#mountId === mountBefore
    if (!lastWrite || isAlreadyChecked) return

    // `lastWrite.mount` is set only by a clean stop. If the disk still has that mount, it has not lost power since.
    const hasStayedMounted = this.#mountId !== undefined && this.#mountId === lastWrite.mount
    const intactDevice = hasStayedMounted ? device : undefined
    this.#doubtSinceMs = Math.min(this.#doubtSinceMs, lastWrite.atMs - diskLimits.writtenBackMs)
    this.#hasCrashed = !lastWrite.isClosed

    const { directories } = lastWrite
    const entries = directories ? directories.values().flatMap((directory) => index.in(directory)) : index.all()
    const breaks = new Breaks(this.#deps.clock)
    for (const chunk of chunksOf(entries, folderLimits.editsAtOnce)) {
      await breaks.due()
      const doubted = chunk.filter((entry) => this.#isInDoubt(entry))
      const stats = await files.statAll(doubted.map(({ path }) => root.at(path)))

      const changes: IndexChange[] = []
      for (const [at, entry] of doubted.entries()) {
        const isLost = !stats[at] && (await this.#isLost(entry.path, entry.receivedAtMs!))
        const mayBeDamaged = entry.item.type === 'file' && entry.stat.device !== intactDevice

        if (isLost) changes.push(...this.#queueAgain(entry))
        else if (mayBeDamaged) changes.push({ entry: { ...entry, stat: toBeRead(entry.stat, stats[at]) } })
      }

      if (changes.length > 0) await index.write(changes)
    }
  }

  /** The index changes that forget a lost entry, and have it written again. */
  #queueAgain({ path, item, tag }: IndexEntry): IndexChange[] {
    const changes: IndexChange[] = [{ forget: path }]
    if (tag !== undefined && !this.#deps.index.wanted(path)) changes.push({ wanted: { path, item, tag } })
    return changes
  }

  /**
   * Ends the check for damage after a full scan. The record of the last writes stays until they must have reached the
   * disk, because a power cut can follow even a clean stop.
   */
  async settle(): Promise<void> {
    const { index, clock } = this.#deps
    this.#doubtSinceMs = Number.POSITIVE_INFINITY
    this.#hasCrashed = false

    const { lastWrite } = index
    if (lastWrite && clock.nowMs() - lastWrite.atMs > diskLimits.writtenBackMs)
      await index.write([{ lastWrite: undefined }])
  }

  /** Records a clean shutdown. */
  async close(): Promise<void> {
    const { index } = this.#deps
    const { lastWrite } = index
    if (lastWrite) await index.write([{ lastWrite: { ...lastWrite, isClosed: true, mount: this.#mountId } }])
  }

  /** The index changes that queue a damaged file again; undefined if `foundItem` is a user's edit. */
  async repairOf(
    inspected: Inspected,
    foundItem: Item | undefined,
    wanted: Wanted | undefined,
  ): Promise<IndexChange[] | undefined> {
    const { path, entry, diskStat } = inspected
    if (!foundItem || !diskStat) return undefined

    // Case 1: a received file was indexed, and damaged afterwards.
    let isDamaged = false
    if (entry?.receivedAtMs !== undefined) {
      const doubt = { isInDoubt: this.#isInDoubt(entry), hasCrashed: this.#hasCrashed }
      isDamaged = await wasDamagedAfterIndexing(this.#deps, inspected, entry, foundItem, doubt)
    }

    // Case 2: a queued (`wanted`) file was put in place, and the crash came before it was indexed.
    if (!isDamaged && wanted?.item && !isSameContent(wanted.item, foundItem))
      isDamaged = await wasDamagedBeforeIndexing(this.#deps, inspected, wanted)

    if (!isDamaged) return undefined

    // A version tag that names no writes, so that a user's edit of the damaged file supersedes no version.
    const tag = tagOf({ entries: [], row: nameOf(path) })
    const changes: IndexChange[] = [{ entry: { path, tag, item: foundItem, stat: diskStat, isMount: false } }]
    if (entry && !wanted) changes.push({ wanted: { path, item: entry.item, tag: entry.tag } })
    return changes
  }

  /** True if a received file still has its indexed modification time, but is truncated or all zeros. */
  isRemnantOf(entry: IndexEntry, diskStat: FileStat): Promise<boolean> {
    return isTruncatedOrZeroed(this.#deps, entry, diskStat)
  }

  #isInDoubt({ receivedAtMs }: IndexEntry): boolean {
    return receivedAtMs !== undefined && receivedAtMs >= this.#doubtSinceMs
  }

  /** True if nobody can have deleted a missing entry: the nearest directory above it is unchanged since it arrived. */
  async #isLost(path: string, receivedAtMs: number): Promise<boolean> {
    const { files, root, index } = this.#deps
    const folder = parentOf(path)
    const isUnmounted = index.get(folder)?.isMount && !(await files.mountPoints()).has(root.at(folder))
    if (isUnmounted) return false

    // If the directory cannot be examined, the one above it decides.
    const stat = await files.stat(root.at(folder)).catch(() => undefined)
    if (stat?.kind !== 'folder') return folder !== '' && (await this.#isLost(folder, receivedAtMs))

    // Do not trust a directory's time if the disk looks like FAT (no birth time, and a multiple of 10 ms). There it is
    // coarse, missing for the root, and not updated by some drivers.
    const looksLikeFat = stat.isFingerprintWeak && stat.mtimeMs % 10 === 0
    return stat.mtimeMs <= receivedAtMs && !looksLikeFat
  }

  /** True if each sector of the file is zeros or, with `allowsIntact`, what was written there. */
  isRemnant(place: string, written: CID, allowsIntact: boolean): Promise<boolean> {
    return hasOnlyZeroedOrWritten(this.#deps, place, written, allowsIntact)
  }
}
