// Finds writes that no watcher reports: those through a hard link outside the folder, or through a memory map. It only asks for the
// attributes of known files, which the kernel answers from its cache. Listing directories would update their access times.
import type { Abortable } from '../../../base/abort.ts'
import { isSameLook } from '../decide.ts'
import { diskLimits } from '../limits.ts'
import { looksAtOnce } from '../fs/inspector.ts'
import type { Shared } from '../parts.ts'
import type { Seen } from '../fs/user-files.ts'
import { groupsOf } from './walk.ts'

interface UnseenWritesDeps extends Pick<Shared, 'files' | 'memory' | 'root'> {
  onChanged: (path: string) => void
}

export class UnseenWrites {
  readonly #deps: UnseenWritesDeps
  /** The last path of the previous round, if that did not reach the end. */
  #after: string | undefined
  /** A held or unreadable file keeps differing from the index, and must wake the folder only when it changes again. */
  readonly #reported = new Map<string, Seen>()
  #coldRounds = 0
  #warmRounds = 0
  #readsAfterRound: number | undefined

  constructor(deps: UnseenWritesDeps) {
    this.#deps = deps
  }

  /** A scan has brought the attributes into the cache. */
  afterScan(): void {
    this.#coldRounds = 0
    this.#reported.clear()
  }

  /** Checks the next `promptFilesMax` files. It gives up until the next scan if that would keep a disk awake. */
  async round(options: Abortable = {}): Promise<void> {
    const { files } = this.#deps
    if (this.#coldRounds >= diskLimits.coldRoundsMax) return
    const reads = files.deviceReads?.()
    // The count covers the whole process, so it says something only while nothing else reads.
    const wasQuiet = reads === this.#readsAfterRound
    await this.#check(options)
    this.#readsAfterRound = files.deviceReads?.()
    if (wasQuiet && this.#readsAfterRound !== reads) {
      this.#coldRounds++
      this.#warmRounds = 0
    } else if (++this.#warmRounds >= diskLimits.warmRoundsLeast) this.#coldRounds = 0
  }

  async #check({ signal }: Abortable): Promise<void> {
    const { files, memory, root, onChanged } = this.#deps
    const rows = memory.all(this.#after).filter(({ seen }) => seen.kind === 'file')
    let checked = 0
    for (const some of groupsOf(rows, looksAtOnce)) {
      if (checked >= diskLimits.promptFilesMax) return
      const found = await files.lookAll(some.map(({ path }) => root.at(path)))
      signal?.throwIfAborted()
      for (const [at, { path, seen }] of some.entries()) {
        const now = found[at]
        if (!now || now instanceof Error || isSameLook({ ...seen, journal: undefined }, now))
          this.#reported.delete(path)
        else if (!isSameLook(this.#reported.get(path), now)) {
          this.#reported.set(path, now)
          onChanged(path)
        }
      }
      checked += some.length
      this.#after = some.at(-1)!.path
    }
    this.#after = undefined
  }
}
