// Resolves the directories to which one change adds entries. A path also matches an existing directory that differs
// only in case or Unicode form, so that a change does not create two directories whose names would collide on some file
// systems.
import { FilesError } from '../../../content/files/errors.ts'
import { nameBeside } from '../../../folders/map/conflict-names.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { ListingCache } from './listings.ts'
import { Contents } from './naming.ts'

export class Targets {
  readonly #folder: OpenFolder
  readonly #listings: ListingCache
  readonly #contentsByPath = new Map<string, Contents>()

  constructor(folder: OpenFolder, listings: ListingCache) {
    this.#folder = folder
    this.#listings = listings
  }

  /**
   * Returns a directory's entries, and in `above` its path in the stored spelling. Throws TARGET_EXISTS if any name in
   * the path belongs to a file.
   */
  async directory(path: readonly string[]): Promise<{ above: string[]; contents: Contents }> {
    const above: string[] = []
    let contents = await this.#contentsOf(above)

    for (const name of path) {
      const found = contents.find(name)
      above.push(found?.name ?? name)
      if (!found) contents.add(name, { type: 'folder', cid: null })
      else if (found.type !== 'folder') throw new FilesError('TARGET_EXISTS', `'${above.join('/')}' is a file already`)
      contents = await this.#contentsOf(above)
    }

    return { above, contents }
  }

  /** As `directory`, but a name of `below` that belongs to a file or symbolic link gets a number, the same each time. */
  async directoryBeside(path: readonly string[], below: readonly string[]): ReturnType<Targets['directory']> {
    let target = await this.directory(path)

    for (const wanted of below) {
      const { above, contents } = target
      const isTaken = (name: string): boolean => (contents.find(name)?.type ?? 'folder') !== 'folder'

      let name = wanted
      for (let number = 2; isTaken(name); number++) name = nameBeside(wanted, String(number))
      target = await this.directory([...above, name])
    }

    return target
  }

  /** Makes later lookups avoid a path, as if a file had it. */
  async reserve(names: readonly string[]): Promise<void> {
    const contents = await this.#contentsOf(names.slice(0, -1))
    contents.add(names.at(-1)!, { type: 'file', cid: null })
  }

  async #contentsOf(names: readonly string[]): Promise<Contents> {
    const path = names.join('/')
    const contents =
      this.#contentsByPath.get(path) ?? new Contents((await this.#listings.at(this.#folder, names)).entries)
    this.#contentsByPath.set(path, contents)
    return contents
  }
}

export function existsAlready(names: readonly string[]): FilesError {
  return new FilesError('TARGET_EXISTS', `'${names.join('/')}' exists already`)
}
