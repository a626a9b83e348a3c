// Loads the rows of a directory that edits need: those of the edited names, and those whose names their conflict copies
// could take.

import { emptyRow } from './entries.ts'
import type { Nodes } from './nodes.ts'
import { hasConflict, isShown, shownOf } from './shown.ts'
import type { Directory, Row } from './types.ts'

export type Rows = Map<string, Row>

/** The rows of one directory that edits have touched, as they are now and as they were read. */
export class LoadedRows {
  readonly rows: Rows = new Map()
  readonly before = new Map<string, Row>()
  readonly #nodes: Nodes
  readonly #directory: Directory | undefined

  constructor(nodes: Nodes, directory: Directory | undefined) {
    this.#nodes = nodes
    this.#directory = directory
  }

  async load(names: Iterable<string>): Promise<void> {
    const missing = new Set(names).difference(this.rows)
    if (missing.size === 0) return

    const storedRows = await this.#nodes.rowsOf(this.#directory?.names, missing)
    for (const name of missing) {
      const row = storedRows.get(name) ?? emptyRow
      this.rows.set(name, row)
      this.before.set(name, row)
    }
  }

  /** An edit may move conflict copies to rows of their own, and has to know which of their possible names are taken. */
  async loadCopyNames(names: readonly string[]): Promise<void> {
    let unknown = unknownCopyNames(this.rows, names)
    while (unknown.length > 0) {
      await this.load(unknown)
      unknown = unknownCopyNames(this.rows, names)
    }
  }
}

/** The names that the conflict copies of these rows would get, except names that are already loaded into `rows`. */
function unknownCopyNames(rows: Rows, names: readonly string[]): string[] {
  return names
    .filter((name) => hasConflict(rows.get(name)!))
    .flatMap((name) => shownOf([name, rows.get(name)!], isTakenByOtherRow(rows, name)))
    .map(({ name }) => name)
    .filter((name) => !rows.has(name))
}

export function isTakenByOtherRow(rows: Rows, name: string): (other: string) => boolean {
  return (other) => other !== name && isShown(rows.get(other))
}
