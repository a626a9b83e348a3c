// Delays reading files that are written gradually, such as downloads, recordings and logs. No event says that a file is
// still open, so one that grows again right after a scan waits until it stops changing. Each scan would otherwise read
// all of it and create a version.

import { Lru } from '../../../base/lru.ts'
import { defaultProfile } from '../../../content/files/unixfs/profiles.ts'
import { folderLimits } from '../../limits.ts'
import type { Inspected } from '../fs/inspector.ts'
import { diskLimits } from '../limits.ts'

export class GrowingFiles {
  /** Small files that were told to wait at their last check. */
  readonly #waitingSmallFiles = new Lru<string, true>(folderLimits.changedPathsMax)
  /** When databases were last read. */
  readonly #databaseReadAtMs = new Lru<string, number>(folderLimits.changedPathsMax)

  /** For large files: the last attempt to read, the last change, and the start of the current burst of changes. */
  readonly #largeFiles = new Lru<string, { readAtMs: number; changedMs: number; sinceMs: number }>(
    folderLimits.changedPathsMax,
  )

  /** True if a changed file should be read later. One that never stops changing is still read periodically. */
  waits(inspected: Inspected, nowMs: number): boolean {
    const { path, diskStat } = inspected
    const isDatabaseWithLog = diskStat?.journal !== undefined
    if (isDatabaseWithLog) return this.#databaseWaits(path, diskStat.sizeBytes, nowMs)

    const isLargeFile = diskStat?.kind === 'file' && diskStat.sizeBytes > defaultProfile.chunkBytes
    if (isLargeFile) return this.#largeWaits(path, diskStat.changedMs, nowMs)

    return this.#smallWaits(inspected, nowMs)
  }

  /** True if a small file is still growing. */
  #smallWaits({ path, entry, diskStat }: Inspected, nowMs: number): boolean {
    // The mark is removed here, and set again below if the file still waits.
    const wasGrowing = this.#waitingSmallFiles.delete(path)
    if (entry?.stat.kind !== 'file' || diskStat?.kind !== 'file') return false
    if (diskStat.sizeBytes <= entry.stat.sizeBytes) return false

    // Use the absolute difference, since the disk's clock may be ahead of this machine's.
    const hasJustChanged = Math.abs(nowMs - diskStat.changedMs) < diskLimits.restMs

    // A small file begins to wait if it grows very soon after its indexed change. It then waits for up to `growingMs`.
    const grewForMs = diskStat.changedMs - (entry.stat.changedMs || entry.stat.mtimeMs)
    const limitMs = wasGrowing ? diskLimits.growingMs : diskLimits.restMs
    const waits = hasJustChanged && grewForMs >= 0 && grewForMs < limitMs

    if (waits) this.#waitingSmallFiles.set(path, true)
    return waits
  }

  /**
   * True if a large file is still changing, even without growing. A download may fill a preallocated file in any order,
   * and each premature read leaves up to the file's size in garbage.
   */
  #largeWaits(path: string, changedMs: number, nowMs: number): boolean {
    const last = this.#largeFiles.get(path)
    const isRestless = last !== undefined && Math.abs(changedMs - last.changedMs) < diskLimits.restlessMs
    const sinceMs = isRestless ? last.sinceMs : nowMs

    // The longer the file has been changing, the longer it must rest: a quarter of that time is added.
    const restMs = Math.min(diskLimits.restMs + (nowMs - sinceMs) / 4, diskLimits.restlessMs)
    const hasJustChanged = Math.abs(nowMs - changedMs) < restMs
    const waits = isRestless && hasJustChanged && Math.abs(nowMs - last.readAtMs) < diskLimits.growingMs

    this.#largeFiles.set(path, { readAtMs: waits ? last.readAtMs : nowMs, changedMs, sinceMs })
    return waits
  }

  /** True if a database was read too recently. Each version costs a full read, so larger databases wait longer. */
  #databaseWaits(path: string, sizeBytes: number, nowMs: number): boolean {
    const pauseMs = Math.min(diskLimits.growingMs, diskLimits.scanMs + sizeBytes / diskLimits.databaseBytesPerMs)
    const readAtMs = this.#databaseReadAtMs.get(path) ?? Number.NEGATIVE_INFINITY
    const waits = Math.abs(nowMs - readAtMs) < pauseMs

    if (!waits) this.#databaseReadAtMs.set(path, nowMs)
    return waits
  }
}
