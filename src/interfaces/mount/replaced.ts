// Gives a path its new version while programs still read the old one. The kernel has one size and one page cache for both until the
// open file gets another name, and libfuse offers only a rename for that. A file that is open for writing keeps its path until closed.
import { Turns } from '../../base/turns.ts'
import { errno } from './errno.ts'
import type { Place } from './inode.ts'
import type { Layers } from './layers.ts'
import type { OpenFiles, OpenFilesDeps } from './open-files.ts'
import { childOf, nameOf, parentOf } from './paths.ts'

const prefix = '.potluck-replaced-'

/** Such a rename never changes the folder, even if it reaches a later process. */
export const isReplacement = (to: string): boolean => nameOf(to).startsWith(prefix)

export class ReplacedFiles {
  readonly #deps: OpenFilesDeps & { layers: Layers }
  readonly #files: OpenFiles
  readonly #turns = new Turns()
  #asked: { from: string; to: string; place: Place } | undefined
  #count = 0
  #next: Promise<void> | undefined

  constructor(deps: OpenFilesDeps & { layers: Layers }, files: OpenFiles) {
    this.#deps = deps
    this.#files = files
  }

  /** Never throws. A file that cannot be renamed shows its old version until it is closed. */
  check(): Promise<void> {
    this.#next ??= this.#turns.run(async () => {
      this.#next = undefined
      for (const { place } of this.#files.inodes()) if (place) await this.#check(place).catch(() => {})
    })
    return this.#next
  }

  rename(from: string, to: string): void {
    const asked = this.#asked
    if (asked?.from !== from || asked.to !== to) throw errno('EINVAL')
    if (!isOnlyRead(asked.place) || asked.place.holds > 0) throw errno('EBUSY')
    this.#files.unnamed.set(nameOf(to), asked.place.inode!)
    // Writes to it would reach no path.
    asked.place.inode!.isFrozen = true
    this.#deps.overlay.drop(asked.place)
  }

  async #check(place: Place): Promise<void> {
    const { path: from, before } = place
    const entry = isOnlyRead(place) && (await this.#deps.layers.lookup(from))
    if (entry === false || entry?.local || entry?.tag === before || place.before !== before) return
    const to = childOf(parentOf(from), prefix + ++this.#count)
    this.#asked = { from, to, place }
    await this.#deps.peer.rename({ from, to })
  }
}

const isOnlyRead = ({ inode, changes, isPinned }: Place): boolean =>
  inode?.writers === 0 && changes === 0 && !isPinned && !inode.failed
