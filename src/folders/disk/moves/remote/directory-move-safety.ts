// Decides whether a directory may be renamed on disk with one call. If not, its files are moved one by one.
import { platform } from '../../../../base/platform.ts'
import { requirePath } from '../../../../content/files/write/names.ts'
import { isSameItem } from '../../decide.ts'
import { type Inspected, isInaccessible } from '../../fs/inspected.ts'
import type { IndexEntry } from '../../index/file-index.ts'
import type { DirectoryMove } from '../../index/rows.ts'
import { diskLimits } from '../../limits.ts'
import type { DiskParts } from '../../parts.ts'
import { isRemoval, type MovedEntry } from './moved-entries.ts'

type Deps = Pick<DiskParts, 'files' | 'root' | 'inspector' | 'held' | 'readOnly' | 'exclusions'>

export type IsBusy = (path: string) => boolean

const isWithin = (path: string, directory: string): boolean => `${path}/`.startsWith(`${directory}/`)

export class DirectoryMoveSafety {
  readonly #deps: Deps

  constructor(deps: Deps) {
    this.#deps = deps
  }

  async isSafe(move: DirectoryMove, entries: readonly MovedEntry[], isBusy: IsBusy): Promise<boolean> {
    const { files, root, inspector } = this.#deps
    requirePath(move.to, platform.name)
    if (!this.#areOrdinaryPaths(move)) return false

    const inspected = await inspector.at([move.from, move.to])
    const source = inspected[0]!
    const target = inspected[1]!
    if (isInaccessible(source) || isInaccessible(target)) return false
    if (!isFreeTarget(target) || !isMovableSource(source)) return false
    if (!entries.every((moved) => mayLeave(moved, isBusy))) return false

    const isMostlyUnchanged = 2 * entries.filter(isUnchanged).length >= entries.length
    const fitsOneIndexWrite = entries.length <= diskLimits.originsKept
    if (!fitsOneIndexWrite || !isMostlyUnchanged) return false

    // Do not move a directory whose files are in use: SQLite would keep creating its journals at the old path.
    const indexed = entries.map(({ entry }) => entry)
    const filePaths = indexed.filter(({ item }) => item.type === 'file').map(({ path }) => root.at(path))
    const used = await files.inUse(filePaths)

    return used.size === 0 && (await this.#mayAllContentsMove(indexed, move))
  }

  /**
   * True if both directories are wholly selected, and the target is outside the source. Neither may contain a file that
   * is held for the user's decision, or a read-only directory that potluck has made writable for the moment.
   */
  #areOrdinaryPaths({ from, to }: DirectoryMove): boolean {
    const { held, readOnly, exclusions } = this.#deps
    const isWhole = (path: string): boolean => exclusions.selected.relation(path) === 'selected'
    const hasSpecialPath = [...held.paths, ...readOnly.paths].some((path) => isWithin(path, from) || isWithin(path, to))

    return !hasSpecialPath && isWhole(from) && isWhole(to) && !isWithin(to, from)
  }

  /**
   * Lists the directory's contents on disk. False if it has a mount point or an invalid name, or if an ignore rule
   * applies under only one of the two names, so that the move would share or hide a file.
   */
  async #mayAllContentsMove(indexed: readonly IndexEntry[], { from, to }: DirectoryMove): Promise<boolean> {
    const { files, root, exclusions } = this.#deps
    const byPath = new Map(indexed.map((entry) => [entry.path, entry]))
    const directories = indexed.filter(({ item }) => item.type === 'folder').map(({ path }) => path)
    const mounts = await files.mountPoints()

    for (const directory of directories) {
      const { names, misnamed } = await files.list(root.at(directory))
      if (misnamed.length > 0) return false

      for (const name of names) {
        const path = `${directory}/${name}`
        const entry = byPath.get(path)
        const stat = entry?.stat ?? (await files.stat(root.at(path)))
        const isFolder = stat?.kind === 'folder'

        const isExcluded = exclusions.has(path, isFolder)
        const isTargetExcluded = exclusions.has(to + path.slice(from.length), isFolder)
        if (isExcluded !== isTargetExcluded || mounts.has(root.at(path))) return false

        // A subdirectory that is not indexed yet is appended, so that the outer loop lists it too.
        if (isFolder && !entry && !isExcluded) directories.push(path)
      }
    }
    return true
  }
}

function isFreeTarget({ diskStat, entry, isTaken, parent }: Inspected): boolean {
  // `isTaken`: the disk has another name that it treats as equal, such as one in different case.
  const isFree = !diskStat && !entry && !isTaken
  return isFree && parent !== undefined
}

function isMovableSource({ entry, diskStat, volume, isMount }: Inspected): boolean {
  // Require a reliable fingerprint, because `DirectoryMoves.finish` uses it to determine whether the move happened.
  const isRecognizable =
    entry !== undefined && diskStat?.fingerprint === entry.stat.fingerprint && !diskStat.isFingerprintWeak
  return isRecognizable && !isMount && !volume.remote
}

/** True if the folder no longer has an entry at its old path, and nothing ties the entry to that path. */
function mayLeave({ entry, newPath, atSource }: MovedEntry, isBusy: IsBusy): boolean {
  // An entry without a tag is a directory that exists only on this disk, so no removal is queued for it.
  const isRemoved = atSource ? isRemoval(atSource) : entry.tag === undefined
  // A mount point cannot move. `journal` marks a database's journal that is indexed but was never written to the disk.
  const isTied = entry.isMount || entry.losses?.includes('journal')

  return isRemoved && !isTied && !isBusy(entry.path) && !isBusy(newPath)
}

function isUnchanged({ entry, atTarget }: MovedEntry): boolean {
  return atTarget?.item !== undefined && isSameItem(entry.item, atTarget.item)
}
