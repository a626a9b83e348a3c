// Notices that entries may have disappeared from a followed directory, without listing it: deleting an entry changes the
// times of its directory. It is kept in memory, so the first update of a process lists every directory.
import { dirname } from 'node:path'
import type { Clock } from '../../../../base/clock.ts'
import { useFallback } from '../../../../base/failures.ts'
import { describe, type Stats } from '../../../../content/files/system/disk.ts'

/** One check looks at this many directories. The next continues with the others. */
const directoriesPerCheck = 1_000
/** The coarsest disks store times in steps of 2 s. A time that is younger may stay the same after another change. */
const settleMs = 2_000

const timesOf = ({ mtimeMs, ctimeMs }: Stats): string => `${mtimeMs} ${ctimeMs}`

export class WatchedDirectories {
  readonly #clock: Clock
  /** The times of each directory when it was last compared with the link, by its path. */
  readonly #times = new Map<string, string>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** False if the directory, or one below it, must be compared with the link. */
  has(path: string): boolean {
    return this.#times.has(path)
  }

  /** Call before the directory is listed. */
  async add(path: string): Promise<void> {
    const stats = await describe(path)
    const isSettled = stats && Math.abs(this.#clock.nowMs() - stats.ctimeMs) > settleMs
    this.#times.set(path, isSettled ? timesOf(stats) : 'unsettled')
  }

  /** Also forgets the directories that lead to it. */
  forget(path: string): void {
    this.#times.delete(path)
    if (dirname(path) !== path) this.forget(dirname(path))
  }

  clear(): void {
    this.#times.clear()
  }

  /** Forgets the directories that have changed. */
  async check(): Promise<void> {
    for (const [path, times] of [...this.#times.entries().take(directoriesPerCheck)]) {
      const stats = await describe(path).catch(useFallback)
      if (!stats || timesOf(stats) !== times) this.forget(path)
      else if (this.#times.delete(path)) this.#times.set(path, times)
    }
  }
}
