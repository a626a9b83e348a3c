// Finds the rows at any depth of a folder's map that pass a test. After the first search it reads only what has changed.
import type { CID } from 'multiformats/cid'
import { missingBlock } from '../../base/failures.ts'
import type { Nodes } from './nodes.ts'
import { isShown } from './shown.ts'
import type { Row } from './types.ts'

export interface RowQuery {
  /** Asked only about rows that are shown. Nothing below a match is searched. */
  matches(path: string, row: Row): boolean
  /** Whether a directory may have matches. Default: true. */
  enters?(directory: string): boolean
}

/** Yields each path that matches in one of two trees of rows and differs in the other, with its row if it matches now. */
export async function* changedMatches(
  nodes: Nodes,
  trees: { before: CID | undefined; after: CID | undefined },
  { matches, enters = () => true }: RowQuery,
): AsyncGenerator<[path: string, row: Row | undefined]> {
  const waiting = [{ ...trees, prefix: '' }]

  for (let next = waiting.pop(); next; next = waiting.pop()) {
    for await (const differences of nodes.differences(next.before, next.after)) {
      for (const [name, rowBefore, row] of differences) {
        const path = next.prefix + name
        const wasMatch = isShown(rowBefore) && matches(path, rowBefore!)
        const isMatch = isShown(row) && matches(path, row!)
        if (wasMatch || isMatch) yield [path, isMatch ? row : undefined]

        const before = wasMatch ? undefined : contentsOf(rowBefore)
        const after = isMatch ? undefined : contentsOf(row)
        if ((before || after) && enters(path)) waiting.push({ before, after, prefix: `${path}/` })
      }
    }
  }
}

/** Undefined for a directory that has only earlier versions. */
function contentsOf(row: Row | undefined): CID | undefined {
  return row?.below?.items ? row.below.names : undefined
}

interface Found {
  tree: CID | undefined
  rows: ReadonlyMap<string, Row>
}

const nothing: Found = { tree: undefined, rows: new Map() }

export class MatchingRows {
  readonly #query: RowQuery
  #last = nothing

  constructor(query: RowQuery) {
    this.#query = query
  }

  /** The matches by path. `tree` has the rows of the folder's top directory. */
  async in(nodes: Nodes, tree: CID | undefined): Promise<ReadonlyMap<string, Row>> {
    const last = await this.#baseFor(nodes, tree)

    const rows = await this.#updated(nodes, last, tree).catch((error: unknown) => {
      if (last === nothing) throw error
      // A garbage collection that is still running may have deleted some nodes of the last tree.
      return this.#updated(nodes, nothing, tree)
    })
    this.#last = { tree, rows }
    return rows
  }

  /** The last search, unless its tree has been collected: a reader would ask other machines for it until a timeout. */
  async #baseFor(nodes: Nodes, tree: CID | undefined): Promise<Found> {
    const last = this.#last
    if (!last.tree || last.tree.equals(tree)) return last

    const root = await nodes.getLocal(last.tree).catch(missingBlock)
    return root ? last : nothing
  }

  async #updated(nodes: Nodes, earlier: Found, tree: CID | undefined): Promise<ReadonlyMap<string, Row>> {
    let changed: Map<string, Row> | undefined

    for await (const [path, row] of changedMatches(nodes, { before: earlier.tree, after: tree }, this.#query)) {
      changed ??= new Map(earlier.rows)
      if (row) changed.set(path, row)
      else changed.delete(path)
    }
    return changed ?? earlier.rows
  }
}
