// Extends the selection of a partial disk when selected paths are renamed, here or on another machine. Otherwise a rename here would
// delete the files from the folder, and one elsewhere would remove them from this disk.
import { FoldersError } from '../../errors.ts'
import { folderLimits } from '../../limits.ts'
import type { FolderMode, SelectionKeeper } from '../../types.ts'
import { folderOf, type Known, type Memory, nameOf } from '../index/file-index.ts'
import type { LeftOut } from '../scan/exclusions.ts'
import { type Looked, type Looking, pathIn } from '../fs/inspector.ts'
import { inodeKey, isSameObject } from '../scan/renames.ts'
import type { Root } from '../fs/root.ts'
import { Selection } from './selection.ts'
import type { Seen, UserFiles } from '../fs/user-files.ts'

interface SelectionMovesDeps {
  files: UserFiles
  memory: Memory
  root: Root
  looking: Looking
  leftOut: LeftOut
  mode: FolderMode
}

/** Both methods are called during a turn. */
export class SelectionMoves {
  readonly #deps: SelectionMovesDeps
  readonly #keeper: SelectionKeeper | undefined

  constructor(deps: SelectionMovesDeps, keeper: SelectionKeeper | undefined) {
    this.#deps = deps
    this.#keeper = keeper
  }

  /** Before the folder's changes are written. True if more is selected now. */
  async followFolder(): Promise<boolean> {
    const { selected } = this.#deps.leftOut
    const renamed = (selected.subpaths && (await this.#keeper?.renamed(selected.subpaths))) ?? []
    const added = renamed.filter((path) => selected.relation(path) !== 'selected')
    return added.length > 0 && (await this.#select(added))
  }

  /** Before missing paths are reported as deleted. Returns the paths that became part of the folder. Throws FOLDER_PAUSED. */
  async followDisk(changed: readonly Looked[]): Promise<string[]> {
    const { leftOut, memory, mode } = this.#deps
    const { subpaths } = leftOut.selected
    if (!subpaths || !this.#keeper || mode === 'receive') return []
    const missing = new Map<string, Known>()
    const hasInodes = changed.every(({ volume }) => volume.stableInodes)
    const keyOf = (seen: Seen): string => (hasInodes ? inodeKey(seen) : `${seen.sizeBytes} ${seen.mark}`)
    // A directory is reported after its contents, perhaps in a later batch.
    for (const path of withParents(changed.filter(({ known, now }) => known && now?.inode !== known.seen.inode))) {
      const known = memory.get(path)
      if (known?.tag !== undefined) missing.set(keyOf(known.seen), known)
    }
    if (missing.size === 0) return []
    const added = new Set<string>()
    const originOf = (now: Seen): string | undefined => {
      const known = missing.get(keyOf(now))
      if (!known || now.unsent?.includes('hard links')) return undefined
      return (!hasInodes && now.kind !== 'folder') || isSameObject(known.seen, now) ? known.path : undefined
    }
    for await (const [from, to] of this.#movedOut('', originOf)) {
      const below = subpaths.filter((path) => path.startsWith(`${from}/`)).map((path) => to + path.slice(from.length))
      for (const path of below.length > 0 ? below : [to]) added.add(path)
    }
    const roots = new Set(added.values().map((path) => leftOut.tracked.unselectedRoot(path) ?? path))
    if (added.size === 0 || (await this.#select([...added]))) return [...roots]
    const why = `too many files were moved out of the selection; add '${[...roots][0]}' with 'potluck folder select', or move them back`
    throw new FoldersError('FOLDER_PAUSED', why)
  }

  /** The old and new paths of what is outside the selection now. Usually there is nothing to read but the directories that lead to it. */
  async *#movedOut(
    directory: string,
    originOf: (now: Seen) => string | undefined,
  ): AsyncGenerator<[from: string, to: string]> {
    const { files, root, looking, leftOut } = this.#deps
    const { names } = await looking.list(directory).catch(() => ({ names: [] }))
    const paths = names
      .map((name) => pathIn(directory, name))
      .filter((one) => leftOut.tracked.relation(one) !== 'selected')
    const seen = await files.lookAll(paths.map((path) => root.at(path)))
    for (const [at, path] of paths.entries()) {
      const now = seen[at]
      if (!now || now instanceof Error || leftOut.ignores(path, now.kind === 'folder')) continue
      const from = originOf(now)
      if (from !== undefined && from !== path) yield [from, path]
      else if (now.kind === 'folder')
        for await (const [inner, to] of this.#movedOut(path, originOf)) {
          // Such a directory can be recognized only by its contents.
          const isParent = now.isMarkWeak && to === pathIn(path, nameOf(inner)) && !leftOut.tracked.has(path)
          const hasMoved = isParent && !(await files.look(root.at(folderOf(inner))))
          yield hasMoved ? [folderOf(inner), path] : [inner, to]
        }
    }
  }

  /** False if the selection would be too long. */
  async #select(added: readonly string[]): Promise<boolean> {
    const { leftOut, memory } = this.#deps
    const { selected, tracked } = leftOut
    const only = selected.with(added)
    if (only.length > folderLimits.subpathsMax) return false
    await this.#keeper!.keep(only)
    const selection = { ...memory.selection, only, tracked: tracked.union(new Selection(only)).subpaths }
    await memory.write([{ selection }, { rules: 'new selection' }])
    for (const each of [selected, tracked]) each.add(added)
    leftOut.needsScan = true
    return true
  }
}

function withParents(looked: readonly Looked[]): Set<string> {
  const paths = new Set<string>()
  for (let { path } of looked) for (; path !== '' && !paths.has(path); path = folderOf(path)) paths.add(path)
  return paths
}
