// Ignored paths that a program has deleted in this mount, and that the folder has. As in a directory, the deletion stays on this machine.
import { existsSync, readFileSync } from 'node:fs'
import { rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { parentOf } from './paths.ts'
import { syncPath } from './staging.ts'

export class RemovedPaths {
  readonly #file: string
  #paths: Set<string>

  constructor(directory: string) {
    this.#file = join(directory, 'removed')
    this.#paths = new Set(existsSync(this.#file) ? readFileSync(this.#file, 'utf8').split('\0').slice(0, -1) : [])
  }

  get isEmpty(): boolean {
    return this.#paths.size === 0
  }

  /** True also for what is below one. */
  has(path: string): boolean {
    return !this.isEmpty && path !== '' && (this.#paths.has(path) || this.has(parentOf(path)))
  }

  /** Returns whether anything has changed. */
  async update(added: readonly string[], stays: (path: string) => boolean = () => true): Promise<boolean> {
    const all = new Set([...this.#paths, ...added].filter(stays))
    const next = new Set([...all].filter((path) => !all.has(parentOf(path))))
    if (next.symmetricDifference(this.#paths).size === 0) return false
    await writeFile(`${this.#file}.new`, Array.from(next, (path) => `${path}\0`).join(''))
    await syncPath(`${this.#file}.new`)
    await rename(`${this.#file}.new`, this.#file)
    this.#paths = next
    return true
  }
}
