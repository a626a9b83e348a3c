// Extends the selection (the paths that this machine keeps) when selected paths are renamed. Otherwise a local rename
// would delete the files from the folder, and a remote rename would remove them from this disk.
import * as syncAdvice from '../../../advice/sync.ts'
import { mayBeSameId } from '../../../content/files/system/file-id.ts'
import { FoldersError } from '../../errors.ts'
import { folderLimits } from '../../limits.ts'
import type { FolderMode, SelectionKeeper } from '../../types.ts'
import { type Inspected, type Inspector, pathIn } from '../fs/inspector.ts'
import type { Root } from '../fs/root.ts'
import type { FileStat, UserFiles } from '../fs/user-files.ts'
import { type FileIndex, type IndexEntry, nameOf, parentOf } from '../index/file-index.ts'
import type { Exclusions } from '../scan/exclusions.ts'
import { inodeKey, isSameObject, withRoundedId } from '../scan/renames.ts'
import { Selection } from './selection.ts'

interface SelectionMovesDeps {
  files: UserFiles
  index: FileIndex
  root: Root
  inspector: Inspector
  exclusions: Exclusions
  mode: FolderMode
}

/** Both methods must be called under the lock of the scanner and the puller. */
export class SelectionMoves {
  readonly #deps: SelectionMovesDeps
  readonly #keeper: SelectionKeeper | undefined

  constructor(deps: SelectionMovesDeps, keeper: SelectionKeeper | undefined) {
    this.#deps = deps
    this.#keeper = keeper
  }

  /** Selects the new paths of remote renames; true if there were any. Call it before remote changes are written. */
  async followFolder(): Promise<boolean> {
    const { selected } = this.#deps.exclusions
    const renamed = (selected.subpaths && (await this.#keeper?.renamed(selected.subpaths))) ?? []
    const added = renamed.filter((path) => selected.relation(path) !== 'selected')
    return added.length > 0 && (await this.#select(added))
  }

  /**
   * Selects the new paths of local renames, and returns the paths to scan. Call it before missing paths are reported as
   * deleted. Throws FOLDER_PAUSED if the selection would be too long.
   */
  async followDisk(changed: readonly Inspected[]): Promise<string[]> {
    const { exclusions, index, mode } = this.#deps
    const { subpaths } = exclusions.selected
    if (!subpaths || !this.#keeper || mode === 'receive') return []
    const missing = new Map<string, IndexEntry>()
    const hasInodes = changed.every(({ volume }) => volume.stableInodes)
    const keyOf = (stat: FileStat): string => (hasInodes ? inodeKey(stat) : `${stat.sizeBytes} ${stat.fingerprint}`)
    // Include the parents of changed paths, since a directory is reported after its contents, perhaps in a later batch.
    for (const path of withParents(
      changed.filter(({ entry, now }) => entry && !mayBeSameId(now?.inode, entry.stat.inode)),
    )) {
      const entry = index.get(path)
      if (entry?.tag !== undefined) missing.set(keyOf(entry.stat), entry)
    }
    if (missing.size === 0) return []
    const added = new Set<string>()
    const originOf = (now: FileStat): string | undefined => {
      const entry = missing.get(keyOf(now)) ?? missing.get(keyOf(withRoundedId(now)))
      if (!entry || now.unsent?.includes('hard links')) return undefined
      return (!hasInodes && now.kind !== 'folder') || isSameObject(entry.stat, now) ? entry.path : undefined
    }
    for await (const [from, to] of this.#movedOut('', originOf)) {
      const below = subpaths
        .filter((path) => path.normalize().startsWith(`${from.normalize()}/`))
        .map((path) => [to, ...path.split('/').slice(from.split('/').length)].join('/'))
      for (const path of below.length > 0 ? below : [to]) added.add(path)
    }
    const roots = new Set(added.values().map((path) => exclusions.tracked.unselectedRoot(path) ?? path))
    if (added.size === 0 || (await this.#select([...added]))) return [...roots]
    const why = `too many files were moved out of the selection; ${syncAdvice.selectOrMoveBack([...roots][0]!)}`
    throw new FoldersError('FOLDER_PAUSED', why)
  }

  /**
   * Yields the old and new paths of entries moved out of the selection. Usually only the selection's parents are read.
   */
  async *#movedOut(
    directory: string,
    originOf: (now: FileStat) => string | undefined,
  ): AsyncGenerator<[from: string, to: string]> {
    const { files, root, inspector, exclusions } = this.#deps
    const { names } = await inspector.list(directory).catch(() => ({ names: [] }))
    const paths = names
      .map((name) => pathIn(directory, name))
      .filter((one) => exclusions.tracked.relation(one) !== 'selected')
    const stats = await files.statAll(paths.map((path) => root.at(path)))
    for (const [at, path] of paths.entries()) {
      const now = stats[at]
      if (!now || now instanceof Error || exclusions.ignores(path, now.kind === 'folder')) continue
      const from = originOf(now)
      if (from !== undefined && from !== path) yield [from, path]
      else if (now.kind === 'folder')
        for await (const [inner, to] of this.#movedOut(path, originOf)) {
          // A directory with a weak fingerprint can be recognized only by its contents.
          const isParent = now.isFingerprintWeak && to === pathIn(path, nameOf(inner)) && !exclusions.tracked.has(path)
          const hasMoved = isParent && !(await files.stat(root.at(parentOf(inner))))
          yield hasMoved ? [parentOf(inner), path] : [inner, to]
        }
    }
  }

  /** Adds paths to the selection. False if it would be too long. */
  async #select(added: readonly string[]): Promise<boolean> {
    const { exclusions, index } = this.#deps
    const { selected, tracked } = exclusions
    const only = selected.with(added)
    if (only.length > folderLimits.subpathsMax) return false
    await this.#keeper!.keep(only)
    const selection = { ...index.selection, only, tracked: tracked.union(new Selection(only)).subpaths }
    await index.write([{ selection }, { rules: 'new selection' }])
    for (const each of [selected, tracked]) each.add(added)
    exclusions.needsScan = true
    return true
  }
}

function withParents(inspected: readonly Inspected[]): Set<string> {
  const paths = new Set<string>()
  for (let { path } of inspected) for (; path !== '' && !paths.has(path); path = parentOf(path)) paths.add(path)
  return paths
}
