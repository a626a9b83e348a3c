// A *follower* keeps a directory equal to the link of an *owner*. These are the files that the follower had before the
// owner did, as after an upload. They equal the owner's, but are the follower's own, so they never go to the trash.
import { sha256Text } from '../../../../core/block.ts'
import type { Table } from '../../../../core/ports.ts'

export class Originals {
  readonly #table: Table
  readonly #roots: { path: string; firstPath: string }
  readonly #unsaved: string[] = []

  /** The rows stay under `firstPath` when the followed directory moves to another `path`. */
  constructor(table: Table, roots: { path: string; firstPath: string }) {
    this.#table = table
    this.#roots = roots
  }

  has(path: string): boolean {
    return this.#table.get(this.#keyOf(path)) !== undefined
  }

  add(path: string): void {
    this.#unsaved.push(path)
  }

  save(): Promise<void> {
    return this.#table.write(
      this.#unsaved.splice(0).map((path) => ({ put: this.#keyOf(path), value: Uint8Array.of(1) })),
    )
  }

  /** Call for the paths that the owner has deleted or replaced. */
  forget(paths: readonly string[]): Promise<void> {
    return this.#table.write(paths.filter((path) => this.has(path)).map((path) => ({ delete: this.#keyOf(path) })))
  }

  #keyOf(path: string): string {
    return sha256Text(this.#roots.firstPath + path.slice(this.#roots.path.length), 'hex')
  }
}
