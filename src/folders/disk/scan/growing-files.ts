// Files that a program writes bit by bit, as downloads, recordings and logs. No system tells that a file is still open, so one that has
// grown again right after it was taken in waits until it rests: each look would read all of it, and make a version.

import { Lru } from '../../../base/lru.ts'
import { limits } from '../../../core/limits.ts'
import { times } from '../../../core/times.ts'
import { defaultProfile } from '../../../content/files/unixfs/profiles.ts'
import { diskLimits } from '../limits.ts'
import type { Looked } from '../fs/inspector.ts'

export class Growing {
  readonly #paths = new Lru<string, true>(limits.folderSuspectsMost)
  /** When databases were last read. */
  readonly #databases = new Lru<string, number>(limits.folderSuspectsMost)

  /** For large files: the last read, also one in vain, the last change, and since when changes follow each other closely. */
  readonly #large = new Lru<string, { readAtMs: number; changedMs: number; sinceMs: number }>(limits.folderSuspectsMost)

  /** True if a file that has changed is left for later. One that never rests is taken in now and then all the same. */
  waits({ path, known, now }: Looked, nowMs: number): boolean {
    if (now?.journal !== undefined) return this.#databaseWaits(path, now.sizeBytes, nowMs)
    if (now?.kind === 'file' && now.sizeBytes > defaultProfile.chunkBytes)
      return this.#largeWaits(path, now.changedMs, nowMs)
    const wasGrowing = this.#paths.delete(path)
    if (known?.seen.kind !== 'file' || now?.kind !== 'file' || now.sizeBytes <= known.seen.sizeBytes) return false
    const [restedMs, grewForMs] = [nowMs - now.changedMs, now.changedMs - (known.seen.changedMs || known.seen.mtimeMs)]
    const mostMs = wasGrowing ? times.folderGrowingMs : times.folderRestMs
    // The clock of a disk may be another one.
    const waits = Math.abs(restedMs) < times.folderRestMs && grewForMs >= 0 && grewForMs < mostMs
    if (waits) this.#paths.set(path, true)
    return waits
  }

  /**
   * A download may fill a file of fixed size in any order, and a read that it spoils leaves as much garbage as the file is large.
   * The pause grows with the time for which the file has been restless.
   */
  #largeWaits(path: string, changedMs: number, nowMs: number): boolean {
    const last = this.#large.get(path)
    const isRestless = last !== undefined && Math.abs(changedMs - last.changedMs) < diskLimits.restlessMs
    const sinceMs = isRestless ? last.sinceMs : nowMs
    const restMs = Math.min(times.folderRestMs + (nowMs - sinceMs) / 4, diskLimits.restlessMs)
    const waits =
      isRestless && Math.abs(nowMs - changedMs) < restMs && Math.abs(nowMs - last.readAtMs) < times.folderGrowingMs
    this.#large.set(path, { readAtMs: waits ? last.readAtMs : nowMs, changedMs, sinceMs })
    return waits
  }

  /** Each version of a database costs a read of all of it, so the larger it is the more commits one version takes in. */
  #databaseWaits(path: string, sizeBytes: number, nowMs: number): boolean {
    const pauseMs = Math.min(times.folderGrowingMs, times.folderScanMs + sizeBytes / diskLimits.databaseBytesPerMs)
    const waits = Math.abs(nowMs - (this.#databases.get(path) ?? Number.NEGATIVE_INFINITY)) < pauseMs
    if (!waits) this.#databases.set(path, nowMs)
    return waits
  }
}
