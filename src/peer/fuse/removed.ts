// Records the ignored paths that were deleted in this mount but still exist in the folder. As in a shared directory,
// such a deletion is not shared, so the mount only hides the path.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parentOf } from './paths.ts'
import { replaceFile } from './replace-file.ts'

export class RemovedPaths {
  readonly #file: string
  #paths: Set<string>

  constructor(directory: string) {
    this.#file = join(directory, 'removed')
    const text = existsSync(this.#file) ? readFileSync(this.#file, 'utf8') : ''
    // Each path ends with a NUL character.
    this.#paths = new Set(text.split('\0').slice(0, -1))
  }

  get isEmpty(): boolean {
    return this.#paths.size === 0
  }

  /** True if the path or one of its ancestors was removed. */
  has(path: string): boolean {
    return !this.isEmpty && path !== '' && (this.#paths.has(path) || this.has(parentOf(path)))
  }

  /** Adds paths, drops those for which `shouldStay` is false, and saves the set. Returns whether it changed. */
  async update(added: readonly string[], shouldStay: (path: string) => boolean = () => true): Promise<boolean> {
    const all = new Set([...this.#paths, ...added].filter(shouldStay))
    const topmost = new Set([...all].filter((path) => !all.has(parentOf(path))))
    if (topmost.symmetricDifference(this.#paths).size === 0) return false

    await replaceFile(this.#file, Array.from(topmost, (path) => `${path}\0`).join(''))
    this.#paths = topmost
    return true
  }
}
