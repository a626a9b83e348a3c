// Keeps a file ignored when its directory is moved several times before its ignore rule is updated.
//
// An example, with the ignore rule `/a/key`:
// 1. `a` is moved to `b`. No rule matches `b/key`, so it is remembered as a *moved path* with the *origin* `a/key`. It
//    stays ignored for as long as a rule matches one of its origins (ignore/moved-paths.ts).
// 2. The folder's history shows that `a` was also moved to `c`, so the user may change the rule to `/c/key`.
// 3. This module therefore adds `c/key` as a second origin. An extra origin never causes a file to be shared.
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
  /**
   * True if `follow` should run, before the history of a move expires. It is set here when an origin's directory
   * changes, and by scan/exclusions.ts when it adds an origin.
   */
  isDue = false

  constructor(deps: Deps, moved: MovedPaths) {
    this.#deps = deps
    this.#moved = moved

    deps.index.onWrite((change) => {
      if ('entry' in change) this.#noteChanged(change.entry.path)
      else if ('forget' in change) this.#noteChanged(change.forget)
    })
  }

  /** Adds the present paths of moved origins as further origins. The caller must hold the disk's lock (`turns`). */
  async follow(): Promise<void> {
    const { all } = this.#moved
    // The history may have a name in either Unicode normal form, so ask for both.
    const spellings = all.flatMap(({ origin }) => [origin, origin.normalize(), origin.normalize('NFD')])
    const directories = [...withAncestors(spellings.map(parentOf))]

    // Ask the folder's history where these directories were moved.
    const moves = directories.length > 0 ? await this.#deps.state.traceDirectories?.(directories) : undefined
    const movesBySource = Map.groupBy(moves ?? [], ({ from }) => from.normalize())

    const followed = all.flatMap((movedPath) => withMovedOrigins(movedPath, movesBySource))

    const isOwnOrigin = ({ path, origin }: MovedPath): boolean => origin === path
    const added = followed.filter((movedPath) => !isOwnOrigin(movedPath) && !this.#moved.includes(movedPath))
    await this.#moved.update(added)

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

    // Take the path `x/b/key` with the origin `x/a/key`. Moves of `x/a` are followed, because both end in `/key`. Moves
    // of `x` are not, because the path does not end in `/a/key`; they already appear in the history of `x/a`. Without
    // this limit, directories that were moved into each other would yield longer origins on every call.
    const isSameBelow = movedPath.path.endsWith(pathBelow)
    if (!isSameBelow) continue

    const moves = movesBySource.get(directory.normalize()) ?? []
    for (const { to } of moves) followed.push({ ...movedPath, origin: to + pathBelow })
  }
  return followed
}
