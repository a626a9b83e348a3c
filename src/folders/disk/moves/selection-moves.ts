// Extends the selection (the paths that this machine keeps) when selected paths are renamed. Otherwise a local rename
// would delete the files from the folder, and a remote rename would remove them from this disk.
//
// `exclusions.selected` has the paths to which remote changes are written. `exclusions.tracked` has those at which
// local changes are reported: the selected paths, and deselected ones until their files are removed.
import * as syncAdvice from '../../../advice/sync.ts'
import { advise } from '../../../base/suggestions.ts'
import { FoldersError } from '../../errors.ts'
import { folderLimits } from '../../limits.ts'
import type { FolderMode, SelectionKeeper } from '../../types.ts'
import type { Inspected } from '../fs/inspected.ts'
import { type Inspector, pathIn } from '../fs/inspector.ts'
import type { Root } from '../fs/root.ts'
import type { UserFiles } from '../fs/user-files.ts'
import { type FileIndex, nameOf, parentOf } from '../index/file-index.ts'
import type { Exclusions } from '../scan/exclusions.ts'
import { Selection } from '../selection/selection.ts'
import { type OriginOf, originsAmong } from './vacated-paths.ts'

interface SelectionMovesDeps {
  files: UserFiles
  index: FileIndex
  root: Root
  inspector: Inspector
  exclusions: Exclusions
  mode: FolderMode
}

/** Stored in place of the hash of the ignore rules. It equals no hash, so the whole directory is compared again. */
const forceFullComparison = 'new selection'

/** Both methods must be called under the lock of the scanner and the puller. */
export class SelectionMoves {
  readonly #deps: SelectionMovesDeps
  /** Stores the selection, and knows which selected paths the folder has renamed. */
  readonly #keeper: SelectionKeeper | undefined

  constructor(deps: SelectionMovesDeps, keeper: SelectionKeeper | undefined) {
    this.#deps = deps
    this.#keeper = keeper
  }

  /** Selects the new paths of remote renames; true if there were any. Call it before remote changes are written. */
  async followFolder(): Promise<boolean> {
    const { selected } = this.#deps.exclusions
    if (!selected.subpaths) return false

    const renamed = (await this.#keeper?.renamed(selected.subpaths)) ?? []
    const added = renamed.filter((path) => selected.relation(path) !== 'selected')
    return added.length > 0 && (await this.#select(added))
  }

  /**
   * Selects the new paths of local renames, and returns the paths to scan. Call it before missing paths are reported as
   * deleted. Throws FOLDER_PAUSED if the selection would be too long.
   */
  async followDisk(changed: readonly Inspected[]): Promise<string[]> {
    const { exclusions, mode } = this.#deps
    const { subpaths } = exclusions.selected
    if (!subpaths || !this.#keeper || mode === 'receive') return []

    const originOf = originsAmong(changed, this.#deps.index)
    if (!originOf) return []

    const added = new Set<string>()
    for await (const { from, to } of this.#movedOut('', originOf)) {
      for (const path of selectedAfter(subpaths, from, to)) added.add(path)
    }

    // Scan from the topmost directory that was not selected so far, since all of it is new to the index.
    const pathsToScan = new Set(added.values().map((path) => exclusions.tracked.unselectedRoot(path) ?? path))
    if (added.size === 0) return []

    const isSelected = await this.#select([...added])
    if (isSelected) return [...pathsToScan]

    const why = advise`too many files were moved out of the selection; ${syncAdvice.selectOrMoveBack([...pathsToScan][0]!)}`
    throw new FoldersError('FOLDER_PAUSED', why)
  }

  /**
   * Yields the old and new paths of entries moved out of the selection. Usually only the selection's parents are read.
   */
  async *#movedOut(directory: string, originOf: OriginOf): AsyncGenerator<{ from: string; to: string }> {
    const { files, root, inspector, exclusions } = this.#deps
    const { names } = await inspector.list(directory).catch(() => ({ names: [] }))
    const paths = names
      .map((name) => pathIn(directory, name))
      .filter((path) => exclusions.tracked.relation(path) !== 'selected')
    const stats = await files.statAll(paths.map((path) => root.at(path)))

    for (const [at, path] of paths.entries()) {
      const stat = stats[at]
      if (!stat || stat instanceof Error || exclusions.ignores(path, stat.kind === 'folder')) continue

      const from = originOf(stat)
      if (from !== undefined && from !== path) {
        yield { from, to: path }
        continue
      }
      if (stat.kind !== 'folder') continue

      for await (const innerMove of this.#movedOut(path, originOf)) {
        // `originOf` cannot recognize a directory with a weak fingerprint, but its contents give it away: if `a/x` is
        // now `b/x` and `a` is gone, then `a` was renamed to `b`.
        const oldParent = parentOf(innerMove.from)
        const keptItsName = innerMove.to === pathIn(path, nameOf(innerMove.from))
        const mayBeOldParent = stat.isFingerprintWeak && keptItsName && !exclusions.tracked.has(path)

        const isParentRenamed = mayBeOldParent && !(await files.stat(root.at(oldParent)))
        if (isParentRenamed) yield { from: oldParent, to: path }
        else yield innerMove
      }
    }
  }

  /** Adds paths to the selection. False if it would be too long. */
  async #select(added: readonly string[]): Promise<boolean> {
    const { exclusions, index } = this.#deps
    const { selected, tracked } = exclusions
    const subpaths = selected.with(added)
    if (subpaths.length > folderLimits.subpathsMax) return false

    await this.#keeper!.keep(subpaths)

    const trackedSubpaths = tracked.union(new Selection(subpaths)).subpaths
    const selection = { ...index.selection, only: subpaths, tracked: trackedSubpaths }
    await index.write([{ selection }, { rules: forceFullComparison }])

    selected.add(added)
    tracked.add(added)
    exclusions.needsScan = true
    return true
  }
}

/** The paths to select after a move: the new paths of the selected ones below `from`, or else all of `to`. */
function selectedAfter(subpaths: readonly string[], from: string, to: string): string[] {
  const below = subpaths.filter((path) => path.normalize().startsWith(`${from.normalize()}/`))
  if (below.length === 0) return [to]

  const depth = from.split('/').length
  return below.map((path) => [to, ...path.split('/').slice(depth)].join('/'))
}
