// Finds the rows that decide what is shown under given names, without reading the whole directory. A directory has one
// row for each name, and a row with several contents is shown as its own name plus conflict copies.
//
// A conflict copy takes the first free name of three that are derived from its row's name. For example, the row `a.txt`
// may also be shown as `a (conflict of ben, …).txt`, unless another row has that name. Such rows are *entangled*, and
// must be loaded together. Applied to the rows found here, `shownIn` gives the same result as for the whole directory.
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
  /** The root block of the directory's rows. */
  names: CID
  /** The number of conflict copies that have no row of their own. If it is 0, no rows compete for a name. */
  odd: number
}

/** What is shown under a name in two versions of a directory. */
export type ShownChange = [name: string, before: Shown | undefined, now: Shown | undefined]

/** True if the row may interact with others: it has conflict copies, or its name could be that of a conflict copy. */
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
    const hasConflicts = hasConflictCopies(before) || hasConflictCopies(now)
    const entangled: string[] = []

    // Rows that do not interact with others can be translated batch by batch.
    for await (const batch of differences) {
      const rowsBefore: NamedRow[] = []
      const rowsNow: NamedRow[] = []
      for (const [name, rowBefore, rowNow] of batch) {
        if (hasConflicts && (isEntangled(name, rowBefore) || isEntangled(name, rowNow))) {
          entangled.push(name)
          continue
        }
        if (rowBefore) rowsBefore.push([name, rowBefore])
        if (rowNow) rowsNow.push([name, rowNow])
      }
      yield pairByName(rowsBefore, rowsNow)
    }
    if (entangled.length === 0) return

    const rowsByTree = await this.#load([before, now], entangled)
    const [rowsBefore, rowsNow] = onlyEntangled(rowsByTree)
    yield pairByName(rowsBefore!, rowsNow!)
  }

  /**
   * For each tree, the sorted rows of these names and, transitively, of all names that interact with them in any tree.
   */
  async #load(trees: readonly (Tree | undefined)[], names: Iterable<string>): Promise<NamedRow[][]> {
    const loads = trees.map((tree) => ({ root: tree?.names, rows: [] as NamedRow[] }))
    const hasConflicts = trees.some(hasConflictCopies)
    const loadedNames = new Set<string>()

    // Each round loads some rows. If they have conflict copies, the next round loads the rows with the copies' names.
    let wanted = new Set(names)
    while (wanted.size > 0) {
      if (hasConflicts) await this.#addCompetitors(trees, wanted)
      const newNames = wanted.difference(loadedNames)
      for (const name of newNames) loadedNames.add(name)

      for (const { root, rows } of loads) {
        for (const row of await this.#source.rowsOf(root, newNames)) rows.push(row)
        rows.sort(([a], [b]) => compareTexts(a, b))
      }
      if (!hasConflicts) break

      const shownNames = loads.flatMap(({ rows }) => shownIn(rows)).map(({ name }) => name)
      wanted = new Set(shownNames.filter((name) => !loadedNames.has(name)))
    }
    return loads.map(({ rows }) => rows)
  }

  /** Adds the names of all rows that may have a conflict copy under one of the names. */
  async #addCompetitors(trees: readonly (Tree | undefined)[], names: Set<string>): Promise<void> {
    let hasAddedLongConflicts = false
    // The loop also visits the names that it adds.
    for (const name of names) {
      // If the name looks like that of a conflict copy of `a.txt`, the row `a.txt` competes for it.
      for (const originalName of rowsBehind(name)) names.add(originalName)
      if (hasAddedLongConflicts || !mayBeShortened(name)) continue

      // A shortened name may come from any row with a long name and a conflict. Add all of those, once.
      hasAddedLongConflicts = true
      for (const tree of trees) {
        if (!tree || !hasConflictCopies(tree)) continue
        for (const longName of await this.#longConflictsIn(tree)) names.add(longName)
      }
    }
  }

  /**
   * The names of the rows whose conflict copies may have truncated names. A truncated name does not identify its row,
   * so this is the one case that reads the whole directory.
   */
  async #longConflictsIn({ names: root }: Tree): Promise<readonly string[]> {
    const key = root.toString()
    const cached = this.#longConflicts.get(key)
    if (cached) return cached

    const found: string[] = []
    for await (const rows of this.#source.groups(root)) {
      for (const [name, row] of rows) {
        if (hasConflict(row) && mayHaveShortenedCopy([name, row])) found.push(name)
      }
    }

    this.#longConflicts.set(key, found)
    return found
  }
}

function hasConflictCopies(tree: Tree | undefined): boolean {
  return Boolean(tree?.odd)
}

/** Keeps the names that are entangled in any tree. `changes` has already yielded the differences of the others. */
function onlyEntangled(rowsByTree: readonly NamedRow[][]): NamedRow[][] {
  const entangledRows = rowsByTree.flat().filter(([name, row]) => isEntangled(name, row))
  const entangledNames = new Set(entangledRows.map(([name]) => name))
  return rowsByTree.map((rows) => rows.filter(([name]) => entangledNames.has(name)))
}

function pairByName(before: readonly NamedRow[], now: readonly NamedRow[]): ShownChange[] {
  const pairs = new Map<string, ShownChange>()
  for (const shown of shownIn(now)) pairs.set(shown.name, [shown.name, undefined, shown])
  for (const shownBefore of shownIn(before)) {
    const { name } = shownBefore
    const [, , shownNow] = pairs.get(name) ?? []
    pairs.set(name, [name, shownBefore, shownNow])
  }
  return [...pairs.values()]
}
