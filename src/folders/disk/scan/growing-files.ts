// Delays reading files that are written gradually, such as downloads, recordings and logs. No event says that a file is
// still open, so one that grows again right after a scan waits until it stops changing. Each scan would otherwise read
// all of it and create a version.

import { Lru } from '../../../base/lru.ts'
import { defaultProfile } from '../../../content/files/unixfs/profiles.ts'
import { folderLimits } from '../../limits.ts'
import type { Inspected } from '../fs/inspected.ts'
import { diskLimits } from '../limits.ts'

// The three times that decide whether a file waits, all from `diskLimits`:
// - `restMs`: a file that has not changed for this long counts as finished.
// - `restlessMs`: changes of a large file that are closer together than this belong to one *burst*.
// - `growingMs`: the longest that a file waits before it is read anyway.

interface LargeFile {
  /** When the file was last allowed to be read. */
  readAtMs: number
  /** The file's ctime at the last check. */
  changedMs: number
  burstStartMs: number
}

/** The time between two moments in either order, since the disk's clock may be ahead of this machine's. */
const distanceMs = (aMs: number, bMs: number): number => Math.abs(aMs - bMs)

export class GrowingFiles {
  /** Small files that were told to wait at their last check. */
  readonly #waitingSmallFiles = new Lru<string, true>(folderLimits.changedPathsMax)
  /** When databases were last read. */
  readonly #databaseReadAtMs = new Lru<string, number>(folderLimits.changedPathsMax)
  readonly #largeFiles = new Lru<string, LargeFile>(folderLimits.changedPathsMax)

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

    const hasJustChanged = distanceMs(nowMs, diskStat.changedMs) < diskLimits.restMs

    // The index has a ctime of 0 for a file that must be read again. Its mtime is used instead.
    const indexedChangeMs = entry.stat.changedMs || entry.stat.mtimeMs
    const grewForMs = diskStat.changedMs - indexedChangeMs

    // A small file begins to wait if it grows very soon after its indexed change. It then waits for up to `growingMs`.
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
    const continuesBurst = last !== undefined && distanceMs(changedMs, last.changedMs) < diskLimits.restlessMs
    if (!continuesBurst) {
      this.#largeFiles.set(path, { readAtMs: nowMs, changedMs, burstStartMs: nowMs })
      return false
    }

    // The longer the burst has lasted, the longer the file must stay unchanged: a quarter of that time is added.
    const { readAtMs, burstStartMs } = last
    const burstMs = nowMs - burstStartMs
    const requiredRestMs = Math.min(diskLimits.restMs + burstMs / 4, diskLimits.restlessMs)

    const hasJustChanged = distanceMs(nowMs, changedMs) < requiredRestMs
    const wasReadRecently = distanceMs(nowMs, readAtMs) < diskLimits.growingMs
    const waits = hasJustChanged && wasReadRecently

    this.#largeFiles.set(path, { readAtMs: waits ? readAtMs : nowMs, changedMs, burstStartMs })
    return waits
  }

  /** True if a database was read too recently. Each version costs a full read, so larger databases wait longer. */
  #databaseWaits(path: string, sizeBytes: number, nowMs: number): boolean {
    const pauseMs = Math.min(diskLimits.growingMs, diskLimits.scanMs + sizeBytes / diskLimits.databaseBytesPerMs)
    const readAtMs = this.#databaseReadAtMs.get(path) ?? Number.NEGATIVE_INFINITY
    const waits = distanceMs(nowMs, readAtMs) < pauseMs

    if (!waits) this.#databaseReadAtMs.set(path, nowMs)
    return waits
  }
}
