// Follows the origins of moved ignored paths (ignore/moved-paths.ts) through later moves of their directories, so that a
// path stays ignored if its rule is updated only after several moves. An extra origin never causes a file to be shared.
import type { MovedPath, MovedPaths } from '../../ignore/moved-paths.ts'
import { withAncestors } from '../../map/moved-directories.ts'
import type { FolderState } from '../../types.ts'
import { type FileIndex, parentOf } from '../index/file-index.ts'

interface Deps {
  index: FileIndex
  state: Pick<FolderState, 'traceDirectories'>
}

export class MovedOrigins {
  readonly #deps: Deps
  readonly #moved: MovedPaths
  /** The directories above the origins, in NFC. */
  #directories = new Set<string>()
  /** True if an origin is new or its directory may have moved. The move must be recorded before its history expires. */
  isDue = false

  constructor(deps: Deps, moved: MovedPaths) {
    this.#deps = deps
    this.#moved = moved

    deps.index.onWrite((change) => {
      if ('entry' in change) this.#noteChanged(change.entry.path)
      else if ('forget' in change) this.#noteChanged(change.forget)
    })
  }

  /** Adds the present paths of moved origins as further origins. Call it under the `turns` lock. */
  async follow(): Promise<void> {
    const { all } = this.#moved
    const spellings = all.flatMap(({ origin }) => [origin, origin.normalize(), origin.normalize('NFD')])
    const directories = [...withAncestors(spellings.map(parentOf))]

    const moves = directories.length > 0 ? await this.#deps.state.traceDirectories?.(directories) : undefined
    const bySource = Map.groupBy(moves ?? [], ({ from }) => from.normalize())

    const found: MovedPath[] = []
    for (const held of all) {
      for (const directory of withAncestors([parentOf(held.origin)])) {
        const end = held.origin.slice(directory.length)
        // Skip directories above the one that was first moved, which records its own moves. Directories that were moved
        // into each other would otherwise yield longer origins on every call.
        if (!held.path.endsWith(end)) continue

        for (const { to } of bySource.get(directory.normalize()) ?? []) found.push({ ...held, origin: to + end })
      }
    }
    await this.#moved.update(found.filter((held) => held.origin !== held.path && !this.#moved.includes(held)))

    this.#directories = withAncestors(this.#moved.all.map(({ origin }) => parentOf(origin).normalize()))
    this.isDue = false
  }

  #noteChanged(path: string): void {
    if (this.#directories.size > 0 && this.#directories.has(path.normalize())) this.isDue = true
  }
}
