// When a directory is moved, a file in it may no longer match its ignore rule. Such a "moved path" stays ignored as
// long as a rule matches its "origin", usually its path before the move (ignore/moved-paths.ts).
//
// This module follows origins through later moves of their directories, so that a path stays ignored if its rule is
// updated only after several moves. An extra origin never causes a file to be shared.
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
  /** True if an origin is new or its directory may have moved. A move must be recorded before its history expires. */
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

    // Ask the folder's history where these directories were moved.
    const moves = directories.length > 0 ? await this.#deps.state.traceDirectories?.(directories) : undefined
    const movesBySource = Map.groupBy(moves ?? [], ({ from }) => from.normalize())

    const followed = all.flatMap((movedPath) => withMovedOrigins(movedPath, movesBySource))

    const isNew = (movedPath: MovedPath) => movedPath.origin !== movedPath.path && !this.#moved.includes(movedPath)
    await this.#moved.update(followed.filter(isNew))

    this.#directories = withAncestors(this.#moved.all.map(({ origin }) => parentOf(origin).normalize()))
    this.isDue = false
  }

  #noteChanged(path: string): void {
    if (this.#directories.size > 0 && this.#directories.has(path.normalize())) this.isDue = true
  }
}

/** Copies of a moved path, one for each move of a directory above its origin, with the origin after that move. */
function withMovedOrigins(
  movedPath: MovedPath,
  movesBySource: ReadonlyMap<string, readonly { to: string }[]>,
): MovedPath[] {
  const followed: MovedPath[] = []
  for (const directory of withAncestors([parentOf(movedPath.origin)])) {
    const pathBelow = movedPath.origin.slice(directory.length)
    // Skip directories above the one that was first moved, which records its own moves. Directories that were moved
    // into each other would otherwise yield longer origins on every call.
    if (!movedPath.path.endsWith(pathBelow)) continue

    const moves = movesBySource.get(directory.normalize()) ?? []
    for (const { to } of moves) followed.push({ ...movedPath, origin: to + pathBelow })
  }
  return followed
}
