// Finds the rows that decide what is shown under given names, without reading the whole directory. A directory has one
// row for each name, and a row with several contents is shown as its own name plus conflict copies.
//
// A conflict copy takes the first free name of three that are derived from its row's name. So a row interacts only with
// those names and with the rows that compete for them. Applied to the rows found here, `shownIn` gives the same result
// as for the whole directory.
import type { CID } from 'multiformats/cid'
import { Lru } from '../../base/lru.ts'
import { mayBeCopyName, mayBeShortened, rowsBehind } from './conflict-names.ts'
import { compareTexts } from './entries.ts'
import { mapLimits } from './limits.ts'
import { hasConflict, mayHaveShortenedCopy, type Shown, shownIn } from './shown.ts'
import type { Difference, NamedRow, Row } from './types.ts'

interface RowSource {
  rowsOf(root: CID | undefined, names: Iterable<string>): Promise<Map<string, Row>>
  groups(root: CID | undefined): AsyncIterable<readonly NamedRow[]>
}

/** One version of a directory. */
export interface Tree {
  names: CID
  /** The number of conflict copies that have no row of their own. */
  odd: number
}

/** What is shown under a name in two versions of a directory. */
export type ShownChange = [name: string, before: Shown | undefined, now: Shown | undefined]

/** False if the row is shown under its own name only, and no conflict copy can compete for that name. */
export function isEntangled(name: string, row: Row | undefined): boolean {
  return row !== undefined && (mayBeCopyName(name) || hasConflict(row))
}

export class RelatedRows {
  readonly #source: RowSource
  readonly #longConflicts = new Lru<string, readonly string[]>(mapLimits.longConflictListsCached)

  constructor(source: RowSource) {
    this.#source = source
  }

  /** The visible items that have these names or come from their rows. The result may contain other items too. */
  async shown(tree: Tree, names: Iterable<string>): Promise<Shown[]> {
    const [rows] = await this.#load([tree], names)
    return shownIn(rows!)
  }

  /** Translates the differing rows of two trees into shown names, each name once. Some of them may be unchanged. */
  async *changes(
    before: Tree | undefined,
    now: Tree | undefined,
    differences: AsyncIterable<readonly Difference[]> | Iterable<readonly Difference[]>,
  ): AsyncGenerator<ShownChange[]> {
    const hasConflicts = Boolean(before?.odd || now?.odd)
    const entangled: string[] = []

    // Rows that do not interact with others can be translated batch by batch.
    for await (const batch of differences) {
      const left: NamedRow[] = []
      const right: NamedRow[] = []
      for (const [name, rowBefore, rowNow] of batch) {
        if (hasConflicts && (isEntangled(name, rowBefore) || isEntangled(name, rowNow))) {
          entangled.push(name)
          continue
        }
        if (rowBefore) left.push([name, rowBefore])
        if (rowNow) right.push([name, rowNow])
      }
      yield pairByName(left, right)
    }
    if (entangled.length === 0) return

    // The others need all the rows that they compete with.
    const sides = await this.#load([before, now], entangled)
    const entangledRows = sides.flat().filter((row) => isEntangled(...row))
    const entangledNames = new Set(entangledRows.map(([name]) => name))
    const [left, right] = sides.map((rows) => rows.filter(([name]) => entangledNames.has(name)))
    yield pairByName(left!, right!)
  }

  /**
   * For each tree, the sorted rows of these names and, transitively, of all names that interact with them in any tree.
   */
  async #load(trees: readonly (Tree | undefined)[], names: Iterable<string>): Promise<NamedRow[][]> {
    const sides = trees.map((): NamedRow[] => [])
    const hasConflicts = trees.some((tree) => tree?.odd)
    const loaded = new Set<string>()

    // Each round loads some rows, and then continues with the names that their conflict copies would get.
    let toLoad = new Set(names)
    while (toLoad.size > 0) {
      if (hasConflicts) await this.#addCompetitors(trees, toLoad)
      const missing = toLoad.difference(loaded)
      for (const name of missing) loaded.add(name)

      toLoad = new Set()
      for (const [index, rows] of sides.entries()) {
        for (const row of await this.#source.rowsOf(trees[index]?.names, missing)) rows.push(row)
        rows.sort(([a], [b]) => compareTexts(a, b))
        if (!hasConflicts) continue

        for (const { name } of shownIn(rows)) {
          if (!loaded.has(name)) toLoad.add(name)
        }
      }
    }
    return sides
  }

  /** Adds the names of all rows that may have a conflict copy under one of the names. */
  async #addCompetitors(trees: readonly (Tree | undefined)[], names: Set<string>): Promise<void> {
    let hasAddedLongConflicts = false
    // The loop also visits the names that it adds.
    for (const name of names) {
      for (const row of rowsBehind(name)) names.add(row)
      if (hasAddedLongConflicts || !mayBeShortened(name)) continue

      hasAddedLongConflicts = true
      for (const tree of trees) {
        if (!tree?.odd) continue
        for (const row of await this.#longConflictsIn(tree)) names.add(row)
      }
    }
  }

  /**
   * The names of the rows whose conflict copies may have truncated names. A truncated name does not identify its row,
   * so this is the one case that reads the whole directory.
   */
  async #longConflictsIn({ names }: Tree): Promise<readonly string[]> {
    const key = names.toString()
    const cached = this.#longConflicts.get(key)
    if (cached) return cached

    const found: string[] = []
    for await (const rows of this.#source.groups(names)) {
      for (const [name, row] of rows) {
        if (hasConflict(row) && mayHaveShortenedCopy([name, row])) found.push(name)
      }
    }

    this.#longConflicts.set(key, found)
    return found
  }
}

function pairByName(before: readonly NamedRow[], now: readonly NamedRow[]): ShownChange[] {
  const pairs = new Map<string, ShownChange>()
  for (const shown of shownIn(now)) pairs.set(shown.name, [shown.name, undefined, shown])
  for (const shown of shownIn(before)) pairs.set(shown.name, [shown.name, shown, pairs.get(shown.name)?.[2]])
  return [...pairs.values()]
}
