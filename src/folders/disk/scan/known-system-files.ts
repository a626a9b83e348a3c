// Tracks the system files, such as `.DS_Store`, that are in the folder because another machine shares them. They are
// also recognized after a local rename, which would otherwise delete them on the other machines.
import { Breaks } from '../../../base/breaks.ts'
import type { Clock } from '../../../base/clock.ts'
import { evictedBy } from '../../../content/files/system/placeholders.ts'
import { SystemFiles } from '../../ignore/system-files.ts'
import type { FileStat } from '../fs/user-files.ts'
import { type FileIndex, type IndexEntry, nameOf } from '../index/file-index.ts'

const keyOf = (path: string, { fingerprint, sizeBytes }: FileStat): string =>
  `${fingerprint} ${sizeBytes} ${nameOf(path)}`

export class KnownSystemFiles {
  readonly #deps: { index: FileIndex; clock: Clock }
  readonly #systemFiles = new SystemFiles('')
  /** The `keyOf` of every system file that has been in the index since the start. */
  readonly #indexedKeys = new Set<string>()
  /** The new paths of renamed system files, until they are indexed. */
  readonly #renamed = new Set<string>()
  #loaded: Promise<void> | undefined

  constructor(deps: { index: FileIndex; clock: Clock }) {
    this.#deps = deps
    deps.index.onWrite((change) => {
      if ('entry' in change) this.#add(change.entry)
    })
  }

  has(path: string): boolean {
    const { index } = this.#deps
    return this.#renamed.has(path) || index.get(path) !== undefined || index.wanted(path) !== undefined
  }

  /** Checks whether an unindexed system file is a shared one that was renamed. If so, `has` is true for its path. */
  async recognize(path: string, diskStat: FileStat): Promise<void> {
    this.#loaded ??= this.#load()
    await this.#loaded
    if (this.#indexedKeys.has(keyOf(path, diskStat))) this.#renamed.add(path)
  }

  async #load(): Promise<void> {
    const breaks = new Breaks(this.#deps.clock)
    for (const entry of this.#deps.index.all()) {
      this.#add(entry)
      await breaks.due()
    }
  }

  #add({ path, stat }: IndexEntry): void {
    this.#renamed.delete(path)
    if (evictedBy(path) || this.#systemFiles.has(path, stat.kind === 'folder')) this.#indexedKeys.add(keyOf(path, stat))
  }
}
