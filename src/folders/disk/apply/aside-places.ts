// Where files are that were moved out of the way. Only within one file system can a file be moved while a program writes to it: they go to
// the peer's home if it is on the same one, or else to a hidden folder at the top of the disk that they are on. Both are looked
// through for a file, so that a home may move.
import { codeOf } from '../../../base/errors.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { type Aside, folderOf, type Memory } from '../index/file-index.ts'
import type { Root } from '../fs/root.ts'
import type { Seen, UserFiles } from '../fs/user-files.ts'

const hiddenName = '.potluck-replaced'
const hidden = /(^|\/)\.potluck-replaced(\/|$|-[0-9a-f]{24}$)/

/** True for what is none of the folder's. */
export function isOutOfTheWay(path: string): boolean {
  return hidden.test(path)
}

export interface AsidePlacesDeps {
  files: UserFiles
  memory: Memory
  root: Root
  /** Absolute path of a folder in the peer's home. */
  asides: string
}

export class AsidePlaces {
  readonly #deps: AsidePlacesDeps

  constructor(deps: AsidePlacesDeps) {
    this.#deps = deps
  }

  /** Moves away what is at its path, and gives the new one. */
  async move(aside: Aside): Promise<string> {
    const { path, file } = aside
    // A full disk has no block for the hidden directory, and deleting files is how space is made.
    const there = await this.moveFrom(this.#deps.root.at(path), aside).catch((error: unknown) =>
      codeOf(error) === 'DISK_FULL' ? this.#moveBeside(path, file) : Promise.reject(error),
    )
    if (there) return there
    throw new FilesError('DISK_FAILED', `'${path}' cannot be moved out of the way: it is on a disk of its own`)
  }

  /** Moves a file to where `aside` is kept, and gives that path. Undefined if it is on another disk. */
  async moveFrom(from: string, { path, file }: Aside): Promise<string | undefined> {
    const { files, asides } = this.#deps
    if (await files.rename(from, `${asides}/${file}`)) return `${asides}/${file}`
    const place = `${await this.#makeHidden(path)}/${file}`
    return (await files.rename(from, place)) ? place : undefined
  }

  /** A hidden path in the directory of `aside`, at which `find` looks too. */
  beside({ path, file }: Aside): string {
    return `${this.#hiddenIn(folderOf(path))}-${file}`
  }

  /** Moves a file, under its own path, into a directory called `name` that is never cleaned up. Returns that directory. */
  async save(path: string, name: string): Promise<string> {
    const { files, root, asides } = this.#deps
    const moveTo = async (top: string): Promise<boolean> => {
      const names = [name, ...path.split('/')]
      const folders = names.slice(1).map((_, at) => [top, ...names.slice(0, at + 1)].join('/'))
      for (const folder of folders) await files.makeFolder(folder)
      if (await files.rename(root.at(path), `${top}/${name}/${path}`)) return true
      for (const folder of folders.reverse()) await files.removeFolder(folder)
      return false
    }
    if (await moveTo(asides)) return `${asides}/${name}`
    const hidden = await this.#makeHidden(path)
    if (await moveTo(hidden)) return `${hidden}/${name}`
    throw new FilesError('DISK_FAILED', `'${path}' cannot be moved out of the way: it is on a disk of its own`)
  }

  /** To a hidden name beside the hidden directory. */
  async #moveBeside(path: string, file: string): Promise<string | undefined> {
    const { files, root } = this.#deps
    const place = `${this.#hiddenIn(this.#topOf(path))}-${file}`
    if (!(await files.rename(root.at(path), place))) return undefined
    // No private directory protects it here. The mode of a hard link is that of its other names too.
    const now = await files.look(place)
    if (folderOf(path) !== this.#topOf(path) && now?.kind === 'file' && !now.unsent?.includes('hard links'))
      await files.setAttributes(place, { mode: now.mode & 0o700 }).catch(() => {})
    return place
  }

  async #makeHidden(path: string): Promise<string> {
    const { files } = this.#deps
    const folder = this.#hiddenIn(this.#topOf(path))
    // Others may not look into the folder that it comes from. Not every disk has permissions.
    if (await files.makeFolder(folder)) await files.setAttributes(folder, { mode: 0o700 }).catch(() => {})
    return folder
  }

  /** Undefined if it is nowhere. Throws FOLDER_PAUSED if that cannot be said. */
  async find({ path, file }: Aside): Promise<{ place: string; now: Seen } | undefined> {
    const { files, root, asides } = this.#deps
    const atHome = await files.look(`${asides}/${file}`)
    if (atHome) return { place: `${asides}/${file}`, now: atHome }
    await root.require()
    for (let folder = path; folder !== ''; ) {
      folder = folderOf(folder)
      for (const separator of ['/', '-']) {
        const place = this.#hiddenIn(folder) + separator + file
        // What was a directory above it may be a file by now.
        const now = await files
          .look(place)
          .catch((error: unknown) => (codeOf(error) === 'NOT_FOUND_PATH' ? undefined : Promise.reject(error)))
        if (now) return { place, now }
      }
    }
    return undefined
  }

  /** Removes it for good, and the hidden folder after the last one. */
  async remove(place: string): Promise<void> {
    await this.#deps.files.remove(place)
    await this.vacated(place)
  }

  /** A file is no longer at this place. */
  async vacated(place: string): Promise<void> {
    if (folderOf(place).endsWith(`/${hiddenName}`)) await this.#deps.files.removeFolder(folderOf(place)).catch(() => {})
  }

  #hiddenIn(folder: string): string {
    return `${this.#deps.root.at(folder)}/${hiddenName}`
  }

  /** The folder on which the disk of a path is mounted. */
  #topOf(path: string): string {
    let folder = folderOf(path)
    while (folder !== '' && !this.#deps.memory.get(folder)?.isMount) folder = folderOf(folder)
    return folder
  }
}
