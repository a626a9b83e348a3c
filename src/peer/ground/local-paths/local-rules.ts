// Tells which local paths are ignored: by a shared folder, or by an ignore file in any directory above them. Whoever
// walks a tree calls `enter` for each directory, so that finding the ignore files takes no pass of its own.
import { dirname, join, relative, sep } from 'node:path'
import { sentenceOf } from '../../../base/errors.ts'
import { describe, readSmall, realPath } from '../../../content/files/system/disk.ts'
import { limits } from '../../../core/limits.ts'
import type { Table } from '../../../core/ports.ts'
import { folderDirectories, ignoredPaths } from '../../../folders/ignore/ignored-paths.ts'
import type { Ignores } from '../../../folders/ignore/left-out.ts'
import { matcherOf, parseRules, ruleFileNames } from '../../../folders/ignore/patterns.ts'
import { NodeError } from '../../home/errors.ts'

export class LocalRules {
  #ofFolders: Ignores[] = []
  /** By the directory of the ignore files. Like all paths here, it is absolute. */
  readonly #ofFiles = new Map<string, Ignores>()

  /**
   * The rules from above `top`, which must be a real path. `folders` is the table of this peer's folders, if it has one.
   * Throws FOLDER_PAUSED and REQUEST_INVALID for unreadable rules.
   */
  static async above(top: string, folders: Table | undefined): Promise<LocalRules> {
    const rules = new LocalRules()
    if (folders) rules.#ofFolders = await ignoredPaths(folders, top)

    // A shared folder has the same rules on all machines, so nothing above it applies to a path in it.
    const roots = new Set(folders ? folderDirectories(folders).map(({ path }) => path) : [])
    for (let path = top; !roots.has(path) && path !== dirname(path); path = dirname(path))
      await rules.#read(dirname(path), ruleFileNames)

    return rules
  }

  /** Reads the ignore files among a directory's entries. Call it before testing those. Throws REQUEST_INVALID. */
  readonly enter = async (directory: string, entries: readonly { name: string }[]): Promise<void> => {
    const names = ruleFileNames.filter((name) => entries.some((entry) => entry.name === name))
    await this.#read(directory, names)
  }

  readonly ignores: Ignores = (path, isFolder) => {
    if (this.#ofFolders.some((ignores) => ignores(path, isFolder))) return true
    if (this.#ofFiles.size === 0) return false

    for (let inner = path; inner !== dirname(inner); inner = dirname(inner)) {
      if (this.#ofFiles.get(dirname(inner))?.(path, isFolder)) return true
    }
    return false
  }

  /** Drops the rules that ignore a directory, and with it all its contents. */
  release(directory: string): void {
    this.#ofFolders = this.#ofFolders.filter((ignores) => !ignores(directory, true))

    for (const [place, ignores] of this.#ofFiles) {
      if (ignores(directory, true)) this.#ofFiles.delete(place)
    }
  }

  async #read(directory: string, names: readonly string[]): Promise<void> {
    const read = await Promise.all(names.map((name) => rulesIn(join(directory, name))))
    this.set(directory, read)
  }

  /** Sets the rules of a directory to those of its parsed ignore files. */
  set(directory: string, parsed: readonly string[]): void {
    const files = parsed.filter((rules) => rules !== '')
    if (files.length === 0) return

    const matches = matcherOf(files)
    this.#ofFiles.set(directory, (path, isFolder) => {
      const below = relative(directory, path).replaceAll(sep, '/')
      return matches(isFolder ? `${below}/` : below)
    })
  }
}

/** Empty if there is no such file. */
async function rulesIn(path: string): Promise<string> {
  try {
    const stats = await describe(path)
    if (!stats?.isFile() && !stats?.isSymbolicLink()) return ''

    return parseRules(await readSmall(await realPath(path), limits.folderRulesBytesMax))
  } catch (error) {
    throw new NodeError('REQUEST_INVALID', `the rules in '${path}' cannot be read: ${sentenceOf(error)}`)
  }
}
