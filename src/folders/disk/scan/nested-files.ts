// Knows the ignore files below the top of a folder's directory, and reads them. They are found by looking beside and
// above the paths that are about to be shared, so no file is shared before the rules over it have been read.
import { posix } from 'node:path'
import { codeOf } from '../../../base/errors.ts'
import { limits } from '../../../core/limits.ts'
import { unreadableRules } from '../../ignore/in-force.ts'
import { ruleFileNames } from '../../ignore/patterns.ts'
import { isSameStat } from '../decide.ts'
import type { FileStat } from '../fs/user-files.ts'
import type { ExclusionsDeps } from './exclusions-deps.ts'

type Deps = Pick<ExclusionsDeps, 'files' | 'root'>

export class NestedFiles {
  readonly #deps: Deps
  /** By path. Undefined for a file that must be read. */
  readonly #known = new Map<string, { stat: FileStat; content: Uint8Array } | undefined>()

  constructor(deps: Deps) {
    this.#deps = deps
  }

  get paths(): Iterable<string> {
    return this.#known.keys()
  }

  /** Finds the ignore files that may apply to these paths. */
  async lookAbove(paths: Iterable<string>): Promise<void> {
    const { files, root } = this.#deps

    const directories = new Set<string>()
    for (const path of paths) {
      // On a disk with coarse times, its stat may not show that it has changed.
      if (this.#known.has(path)) this.#known.set(path, undefined)

      for (let above = posix.dirname(path); above !== '.' && !directories.has(above); above = posix.dirname(above))
        directories.add(above)
    }

    const all = [...directories].flatMap((directory) => ruleFileNames.map((name) => `${directory}/${name}`))
    const candidates = all.filter((path) => !this.#known.has(path))
    if (candidates.length === 0) return

    // The scan reports a directory that cannot be examined, and shares nothing from it.
    const stats = await files.statAll(candidates.map((path) => root.at(path)))
    for (const [at, path] of candidates.entries()) {
      if (stats[at] && !(stats[at] instanceof Error)) this.#known.set(path, undefined)
    }
  }

  /** The contents of those of these paths that are files on this disk. Throws FOLDER_PAUSED. */
  async read(paths: readonly string[]): Promise<Map<string, Uint8Array>> {
    const { files, root } = this.#deps
    const contents = new Map<string, Uint8Array>()
    if (paths.length === 0) return contents

    const stats = await files.statAll(paths.map((path) => root.at(path)))
    for (const [at, path] of paths.entries()) {
      const stat = stats[at]
      const content = stat instanceof Error ? this.#known.get(path)?.content : await this.#contentOf(path, stat)
      if (content) contents.set(path, content)
      else this.#known.delete(path)
    }
    return contents
  }

  async #contentOf(path: string, stat: FileStat | undefined): Promise<Uint8Array | undefined> {
    const { files, root } = this.#deps
    if (stat?.kind === 'link') throw unreadableRules(root.at(path), 'it is a symbolic link; replace it with a file')
    if (stat?.kind !== 'file') return undefined

    const known = this.#known.get(path)
    if (known && isSameStat(known.stat, stat)) return known.content

    try {
      const content = await files.read(root.at(path), limits.folderRulesBytesMax)
      this.#known.set(path, { stat, content })
      return content
    } catch (error) {
      if (codeOf(error) !== 'NOT_FOUND_PATH') throw unreadableRules(root.at(path), error)
      return undefined
    }
  }
}
