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
import { readFile } from '../../../content/files/read/read.ts'
import type { BlockStore } from '../../../core/ports.ts'
import { folderLimits } from '../../limits.ts'
import { tagOf } from '../../map/tags.ts'
import type { FolderState, Item, Wanted } from '../../types.ts'
import { isSameContent } from '../decide.ts'
import type { Inspected } from '../fs/inspector.ts'
import type { Root } from '../fs/root.ts'
import type { FileStat, UserFiles } from '../fs/user-files.ts'
import { type FileIndex, type IndexChange, type IndexEntry, nameOf, parentOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { toBeRead } from './bit-rot.ts'

const zeroSector = Buffer.alloc(512)
const sectorsPerRead = 2_048

interface CrashDamageDeps {
  files: UserFiles
  index: FileIndex
  root: Root
  state: Pick<FolderState, 'reader'>
  store: Pick<BlockStore, 'has'>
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
        const { path, item, tag } = entry
        const isLost = !stats[at] && (await this.#isLost(path, entry.receivedAtMs!))
        if (isLost) {
          changes.push({ forget: path })
          if (tag !== undefined && !index.wanted(path)) changes.push({ wanted: { path, item, tag } })
        } else if (item.type === 'file' && entry.stat.device !== intactDevice) {
          changes.push({ entry: { ...entry, stat: toBeRead(entry.stat, stats[at]) } })
        }
      }

      if (changes.length > 0) await index.write(changes)
    }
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
    let isDamaged =
      entry?.receivedAtMs !== undefined && (await this.#wasDamagedAfterIndexing(inspected, entry, foundItem))

    // Case 2: a queued (`wanted`) file was put in place, and the crash came before it was indexed.
    if (!isDamaged && wanted?.item && !isSameContent(wanted.item, foundItem))
      isDamaged = await this.#wasDamagedBeforeIndexing(inspected, wanted)

    if (!isDamaged) return undefined

    // A version tag that names no writes, so that a user's edit of the damaged file supersedes no version.
    const tag = tagOf({ entries: [], row: nameOf(path) })
    const changes: IndexChange[] = [{ entry: { path, tag, item: foundItem, stat: diskStat, isMount: false } }]
    if (entry && !wanted) changes.push({ wanted: { path, item: entry.item, tag: entry.tag } })
    return changes
  }

  /** True if a received file still has its indexed modification time, but is truncated or all zeros. */
  async isRemnantOf({ path, item, stat, receivedAtMs }: IndexEntry, diskStat: FileStat): Promise<boolean> {
    if (receivedAtMs === undefined || item.type !== 'file' || diskStat.mtimeMs !== stat.mtimeMs) return false

    const place = this.#deps.root.at(path)
    const isTruncated = diskStat.sizeBytes < item.sizeBytes
    if (isTruncated) return await this.#isPartlyIntact(place, item.cid)
    if (diskStat.sizeBytes !== item.sizeBytes) return false

    // An unreadable file is not taken for a remnant, so it is not replaced.
    const sectors = await this.#sectorKinds(place).catch(() => undefined)
    return sectors !== undefined && !sectors.hasData
  }

  /** True if a received file differs from its index entry because of a crash, judging by its size, time and content. */
  async #wasDamagedAfterIndexing(
    { path, diskStat, volume }: Inspected,
    entry: IndexEntry,
    foundItem: Item | undefined,
  ): Promise<boolean> {
    const { item } = entry
    const isInDoubt = this.#isInDoubt(entry)
    if (!diskStat || item.type !== 'file' || foundItem?.type !== 'file') return false
    if (foundItem.cid.equals(item.cid)) return false

    // After a crash, a recently received file that is now empty counts as damaged whatever its time, because a file
    // system check may update the time of a file that it truncates.
    if (isInDoubt && foundItem.sizeBytes === 0 && this.#hasCrashed) return true
    if (foundItem.sizeBytes > item.sizeBytes) return false

    if (!timeRulesOutEdit(entry, diskStat, volume.timeStepMs, isInDoubt)) return false
    if (foundItem.sizeBytes === 0) return true

    // A partly zeroed file of full length counts as damaged only if it is in doubt (`#isInDoubt`). Otherwise, a few
    // zeroed sectors are more likely a write through a memory map.
    const allowsIntact = isInDoubt || foundItem.sizeBytes < item.sizeBytes
    return await this.#hasContentOfRemnant(path, diskStat, item, { allowsIntact })
  }

  /** True for the remnant of a file that was placed but not indexed before a crash. It has the wanted time. */
  async #wasDamagedBeforeIndexing({ path, diskStat, volume }: Inspected, { item }: Wanted): Promise<boolean> {
    if (item?.type !== 'file' || diskStat?.kind !== 'file' || diskStat.sizeBytes > item.sizeBytes) return false

    // A file is put in place only once its content is in the store, except in a lean folder.
    const mayHaveArrived = this.#isLean || this.#deps.store.has(item.cid)
    const hasOtherTime = Math.abs(diskStat.mtimeMs - item.mtimeMs) >= volume.timeStepMs
    if (hasOtherTime || !mayHaveArrived) return false

    if (diskStat.sizeBytes === 0) return true
    return await this.#hasContentOfRemnant(path, diskStat, item, { allowsIntact: true })
  }

  /** A lean folder is kept only as files, without a copy of their content in the store. */
  get #isLean(): boolean {
    return this.#deps.index.leanBytes !== undefined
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

  /**
   * Like `isRemnant`, for a file that is known to differ from the `written` content. A lean folder would have to fetch
   * that content to compare with it, so it first tries to decide by the file's zeroed sectors alone.
   */
  async #hasContentOfRemnant(
    path: string,
    diskStat: FileStat,
    written: { cid: CID; sizeBytes: number },
    { allowsIntact }: { allowsIntact: boolean },
  ): Promise<boolean> {
    const place = this.#deps.root.at(path)
    if (!this.#isLean) return await this.isRemnant(place, written.cid, allowsIntact)

    const sectors = await this.#sectorKinds(place)
    if (!sectors.hasData) return true
    if (!allowsIntact) return false

    const looksComplete = !sectors.hasZeroed && diskStat.sizeBytes === written.sizeBytes
    if (looksComplete) return false

    return await this.#isPartlyIntact(place, written.cid)
  }

  /**
   * True if each sector is zeros or what was written there. If the two cannot be compared, the file counts as edited:
   * that loses nothing and blocks no other change.
   */
  #isPartlyIntact(place: string, written: CID): Promise<boolean> {
    const allowsIntact = true
    return this.isRemnant(place, written, allowsIntact).catch(() => false)
  }

  /** Whether a file has a sector of only zeros, and whether it has any other sector. */
  async #sectorKinds(place: string): Promise<{ hasZeroed: boolean; hasData: boolean }> {
    await using file = await this.#deps.files.open(place)
    let hasZeroed = false
    let hasData = false

    // Stop early once both kinds have been seen.
    let offset = 0
    while (!(hasZeroed && hasData)) {
      const bytes = await file.read(offset, sectorsPerRead * zeroSector.byteLength)
      if (bytes.byteLength === 0) break

      for (let at = 0; at < bytes.byteLength; at += zeroSector.byteLength) {
        const sector = bytes.subarray(at, at + zeroSector.byteLength)
        if (sector.every((byte) => byte === 0)) hasZeroed = true
        else hasData = true
      }
      offset += bytes.byteLength
    }

    return { hasZeroed, hasData }
  }

  /** True if each sector of the file is zeros or, with `allowsIntact`, what was written there. */
  async isRemnant(place: string, written: CID, allowsIntact: boolean): Promise<boolean> {
    const { files, state } = this.#deps
    await using file = await files.open(place)

    let offset = 0
    for await (const piece of readFile(state.reader, written)) {
      const bytes = await file.read(offset, piece.byteLength)
      const intactBytes = allowsIntact ? piece : undefined
      if (!isZeroedOrIntact(bytes, intactBytes)) return false

      if (bytes.byteLength < piece.byteLength) break
      offset += piece.byteLength
    }
    return true
  }
}

/** True if the modification time of a received file shows that nobody has edited it since. */
function timeRulesOutEdit(entry: IndexEntry, diskStat: FileStat, timeStepMs: number, isInDoubt: boolean): boolean {
  const { stat, receivedAtMs = 0 } = entry
  const hasIndexedTime = diskStat.mtimeMs === stat.mtimeMs
  if (isInDoubt) return hasIndexedTime || diskStat.mtimeMs <= receivedAtMs

  // An unchanged time rules out an edit only if any edit would have changed it. The disk's clock advances in ticks of
  // `timeStepMs` (2 s on FAT), so the tick of the file's time must have been over when the file was received.
  const endOfTickMs = diskStat.mtimeMs + timeStepMs - 1
  const wouldShowEdit = endOfTickMs <= receivedAtMs
  return hasIndexedTime && wouldShowEdit
}

/** True if each sector of `bytes` is zeros, or equals the same sector of `written`, if that is given. */
function isZeroedOrIntact(bytes: Uint8Array, written: Uint8Array | undefined): boolean {
  for (let at = 0; at < bytes.byteLength; at += zeroSector.byteLength) {
    const sector = bytes.subarray(at, at + zeroSector.byteLength)
    if (startsWith(zeroSector, sector)) continue
    if (!written || !startsWith(written.subarray(at), sector)) return false
  }
  return true
}

function startsWith(bytes: Uint8Array, prefix: Uint8Array): boolean {
  return Buffer.compare(prefix, bytes.subarray(0, prefix.byteLength)) === 0
}
