// Locates set-aside files: those that a remote change replaced or deleted (asides.ts). Such a file gets a random name,
// `Aside.file`. An open file can be moved only within its file system, so it goes to the first place that works:
// 1. `ASIDES/FILE`, in the peer's home directory;
// 2. `TOP/.potluck-replaced/FILE`, where TOP is the folder's root or the nearest mount point;
// 3. `TOP/.potluck-replaced-FILE`, if the disk is too full to create that directory.
// Lookups try all of them, so the home directory can be moved.
//
// A `path` is relative to the folder's root, and a `place` is absolute.
import { codeOf } from '../../../base/errors.ts'
import { FilesError } from '../../../content/files/errors.ts'
import type { Root } from '../fs/root.ts'
import type { FileStat, UserFiles } from '../fs/user-files.ts'
import { type Aside, type FileIndex, parentOf } from '../index/file-index.ts'

const hiddenName = '.potluck-replaced'
/** Matches the hidden directory, anything inside it, and a file named `.potluck-replaced-FILE`. */
const hiddenPathPattern = /(^|\/)\.potluck-replaced(\/|$|-[0-9a-f]{24}$)/

/** True for the hidden paths of set-aside files, which are never shared. */
export function isAsidePath(path: string): boolean {
  return hiddenPathPattern.test(path)
}

export interface AsidePlacesDeps {
  files: UserFiles
  index: FileIndex
  root: Root
  /** Absolute path of the directory for set-aside files in the peer's home directory. */
  replacedFilesPath: string
}

/** A set-aside file as found on disk. */
export interface FoundAside {
  /** Its absolute path. */
  place: string
  diskStat: FileStat
}

export class AsidePlaces {
  readonly #deps: AsidePlacesDeps

  constructor(deps: AsidePlacesDeps) {
    this.#deps = deps
  }

  /** Sets a file aside and returns its new absolute path. */
  async move(aside: Aside): Promise<string> {
    const { path, file } = aside
    // On a full disk the hidden directory cannot be created, so rename the file to a hidden name instead. Deleting must
    // still work there, since it frees space.
    const newPlace = await this.moveFrom(this.#deps.root.at(path), aside).catch((error: unknown) => {
      if (codeOf(error) === 'DISK_FULL') return this.#moveToHiddenName(path, file)
      return Promise.reject(error)
    })
    if (newPlace) return newPlace
    throw new FilesError('DISK_FAILED', `'${path}' cannot be moved out of the way: it is on a separate disk`)
  }

  /** Moves a file to the location for `aside`, and returns that path. Undefined if it is on another file system. */
  async moveFrom(from: string, { path, file }: Aside): Promise<string | undefined> {
    const { files, replacedFilesPath } = this.#deps
    if (await files.rename(from, `${replacedFilesPath}/${file}`)) return `${replacedFilesPath}/${file}`

    const place = `${await this.#makeHiddenDirectory(path)}/${file}`
    return (await files.rename(from, place)) ? place : undefined
  }

  /** The place `.potluck-replaced-FILE` in the directory that the file came from. `find` checks it too. */
  beside({ path, file }: Aside): string {
    return this.#hiddenFileIn(parentOf(path), file)
  }

  /**
   * Keeps a file for good: moves it into a directory called `name`, which is never cleaned up. With the name `saved`,
   * `a/b.txt` becomes `ASIDES/saved/a/b.txt`. Returns the absolute path of that directory.
   */
  async save(path: string, name: string): Promise<string> {
    const { replacedFilesPath } = this.#deps
    const subpath = `${name}/${path}`
    if (await this.#moveMakingParents(path, replacedFilesPath, subpath)) return `${replacedFilesPath}/${name}`

    const hidden = await this.#makeHiddenDirectory(path)
    if (await this.#moveMakingParents(path, hidden, subpath)) return `${hidden}/${name}`
    throw new FilesError('DISK_FAILED', `'${path}' cannot be moved out of the way: it is on a separate disk`)
  }

  /** Moves the file at `path` to `top/subpath`, and makes the directories between. False on another file system. */
  async #moveMakingParents(path: string, top: string, subpath: string): Promise<boolean> {
    const { files, root } = this.#deps

    // For `a/b/file`, these are `top/a` and `top/a/b`.
    const names = subpath.split('/').slice(0, -1)
    const folders = names.map((_name, level) => [top, ...names.slice(0, level + 1)].join('/'))
    for (const folder of folders) await files.makeFolder(folder)

    if (await files.rename(root.at(path), `${top}/${subpath}`)) return true

    for (const folder of folders.reverse()) await files.removeFolder(folder)
    return false
  }

  /**
   * Sets a file aside without creating the hidden directory, by renaming it to `.potluck-replaced-FILE` where that
   * directory would be. Returns the new path, or undefined if it is on another file system.
   */
  async #moveToHiddenName(path: string, file: string): Promise<string | undefined> {
    const { files, root } = this.#deps
    const place = this.#hiddenFileIn(this.#topOf(path), file)
    if (!(await files.rename(root.at(path), place))) return undefined

    // No private directory protects the file here, so restrict its mode. Skip hard links, whose names share one mode.
    const diskStat = await files.stat(place)
    const hasLeftDirectory = parentOf(path) !== this.#topOf(path)
    // `unsent` lists the attributes that a folder cannot share, and hard links are one of them.
    const isFileWithOneName = diskStat?.kind === 'file' && !diskStat.unsent?.includes('hard links')
    if (hasLeftDirectory && isFileWithOneName)
      await files.setAttributes(place, { mode: diskStat.mode & 0o700 }).catch(ignoreUnsupportedMode)

    return place
  }

  async #makeHiddenDirectory(path: string): Promise<string> {
    const { files } = this.#deps
    const folder = this.#hiddenDirectoryIn(this.#topOf(path))
    // Make the directory accessible only to its owner, since the file may come from one that others cannot read.
    const isNew = await files.makeFolder(folder)
    if (isNew) await files.setAttributes(folder, { mode: 0o700 }).catch(ignoreUnsupportedMode)
    return folder
  }

  /** Undefined if the file does not exist. Throws FOLDER_PAUSED if the folder's disk is unavailable. */
  async find({ path, file }: Aside): Promise<FoundAside | undefined> {
    const { files, root, replacedFilesPath } = this.#deps
    const atHome = await files.stat(`${replacedFilesPath}/${file}`)
    if (atHome) return { place: `${replacedFilesPath}/${file}`, diskStat: atHome }

    await root.require()

    // Try both hidden places in each directory above the path.
    let folder = path
    while (folder !== '') {
      folder = parentOf(folder)
      for (const place of [`${this.#hiddenDirectoryIn(folder)}/${file}`, this.#hiddenFileIn(folder, file)]) {
        const diskStat = await files.stat(place).catch(ignoreMissingParent)
        if (diskStat) return { place, diskStat }
      }
    }

    return undefined
  }

  /** Deletes a set-aside file permanently. */
  async remove(place: string): Promise<void> {
    await this.#deps.files.remove(place)
    await this.vacated(place)
  }

  /** Call after a file has left `place`. Removes the hidden directory if it is empty. */
  async vacated(place: string): Promise<void> {
    const directory = parentOf(place)
    if (directory.endsWith(`/${hiddenName}`))
      await this.#deps.files.removeFolder(directory).catch(ignoreLeftoverDirectory)
  }

  /** `FOLDER/.potluck-replaced-FILE` */
  #hiddenFileIn(folder: string, file: string): string {
    return `${this.#hiddenDirectoryIn(folder)}-${file}`
  }

  /** `FOLDER/.potluck-replaced` */
  #hiddenDirectoryIn(folder: string): string {
    return `${this.#deps.root.at(folder)}/${hiddenName}`
  }

  /** The nearest mount point above a path, or the folder's root. */
  #topOf(path: string): string {
    let folder = parentOf(path)
    while (folder !== '' && !this.#deps.index.get(folder)?.isMount) folder = parentOf(folder)
    return folder
  }
}

/** A directory on the way to a place may have been replaced by a file. Other errors are passed on. */
function ignoreMissingParent(error: unknown): Promise<never> | undefined {
  return codeOf(error) === 'NOT_FOUND_PATH' ? undefined : Promise.reject(error)
}

/** Not every disk supports modes. */
function ignoreUnsupportedMode(): void {}

/** A hidden directory that could not be removed does no harm, and is used again. */
function ignoreLeftoverDirectory(): void {}
