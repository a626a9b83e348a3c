// Stores the rows of one directory as a tree of blocks, split by the hashes of their names. The tree's shape depends
// only on the rows, not on their insertion order. Equal trees therefore have the same CID, trees that differ in one
// name share all but a few blocks, and the differences between two trees are found without reading the rest.
//
// A row holds everything known about one name. A node has either rows, or up to 16 children (`parts`), one for each
// next hexadecimal digit of the hash (node-layout.ts). A parameter `at` is the hash prefix of a node: it is empty for
// the root, and `a3` for child 3 of the root's child 10.
//
// A `Summary` lets a search skip a subtree, for example by the time of its latest change. A `Form` is a revision of the
// folder's format: from form 2 on, a node stores the summaries of its children.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { textOf } from '../../base/bytes.ts'
import { Lru } from '../../base/lru.ts'
import { Block, codecs } from '../../core/block.ts'
import type { BlockReader, BlockWriter } from '../../core/ports.ts'
import { nodes as nodeFormat } from './encoding.ts'
import { compareTexts } from './entries.ts'
import { findShown } from './find-shown.ts'
import { mapLimits } from './limits.ts'
import { NodeCache } from './node-cache.ts'
import {
  byDigit,
  type Change,
  digitsOf,
  fitsOneNode,
  type HashedName,
  requirePlace,
  rowsAfter,
  sumOf,
  type WeighedRow,
  type Weight,
  weighed,
} from './node-layout.ts'
import { RelatedRows } from './related.ts'
import { isSameRow } from './same.ts'
import type { Shown } from './shown.ts'
import { emptySummary, mergeSummaries, summarize } from './summary.ts'
import type { Difference, Directory, Form, NamedRow, Node, Part, Row, Summary } from './types.ts'

/** The new row of each changed name; undefined removes the row. */
export type RowChanges = ReadonlyMap<string, Row | undefined>

/** A decoded node with its hash prefix `at`, the only position in a tree at which it is valid. */
interface CachedNode {
  node: Node
  at: string
  /** The estimated memory of the decoded node, by which the cache is limited. */
  weight: number
}

export interface NodesDeps {
  reader: BlockReader
  /** Reads only what is stored here, for blocks that are cheaper to rebuild than to wait for. Default: `reader`. */
  local?: BlockReader
  /** With `flush`, a large change does not hold all its blocks in memory. */
  writer: Pick<BlockWriter, 'put'> & Partial<Pick<BlockWriter, 'flush'>>
}

/** Reads and writes the blocks of maps. A written block can be read at once, even before it is flushed. */
export class Nodes {
  readonly #reader: BlockReader
  readonly #local: BlockReader
  readonly #writer: NodesDeps['writer']
  readonly #signal: AbortSignal | undefined
  /** Written blocks that the reader may not have yet. */
  readonly #written = new Map<string, Block>()
  #writtenBytes = 0
  readonly #cache = new NodeCache<CachedNode>({
    keptWeight: mapLimits.nodesKeptBytes,
    recentWeight: mapLimits.recentNodesBytes,
  })
  /** Computed summaries of nodes in form 1, which does not store them. */
  readonly #summaries = new Lru<string, Summary>(mapLimits.summariesCached)
  readonly related: RelatedRows = new RelatedRows(this)

  constructor(deps: NodesDeps, { signal }: Abortable = {}) {
    this.#reader = deps.reader
    this.#local = deps.local ?? deps.reader
    this.#writer = deps.writer
    this.#signal = signal
  }

  /** Call this once the reader has every block written so far. */
  flushed(): void {
    this.#written.clear()
    this.#writtenBytes = 0
  }

  /** Discards the blocks written since the last flush, when they will not be stored after all. */
  forgetWritten(): void {
    for (const key of this.#written.keys()) this.#cache.delete(key)
    this.flushed()
  }

  /** Reads a block of the map or of a UnixFS directory. */
  async get(cid: CID): Promise<Block> {
    return this.#written.get(textOf(cid.bytes)) ?? (await this.#reader.get(cid, { signal: this.#signal }))
  }

  /** Like `get`, but never fetches from other machines. */
  async getLocal(cid: CID): Promise<Block> {
    return this.#written.get(textOf(cid.bytes)) ?? (await this.#local.get(cid, { signal: this.#signal }))
  }

  async put(block: Block): Promise<void> {
    await this.#writer.put(block, { signal: this.#signal })
    this.#written.set(textOf(block.cid.bytes), block)
    this.#writtenBytes += block.bytes.byteLength + blockOverheadBytes

    if (this.#writtenBytes < mapLimits.unflushedBytesMax || !this.#writer.flush) return
    await this.#writer.flush({ signal: this.#signal })
    this.flushed()
  }

  /** Reads the node at the hash prefix `at`. Throws FOLDER_INVALID, and the reader's errors. */
  async node(cid: CID, at = ''): Promise<Node> {
    const key = textOf(cid.bytes)
    const cached = this.#cache.get(key)
    return cached?.at === at ? cached.node : this.decodeAndCache(await this.get(cid), at)
  }

  /** Decodes, validates and caches a node. Throws FOLDER_INVALID. */
  decodeAndCache({ cid, bytes }: Block, at: string): Node {
    const node = nodeFormat.decode(bytes)
    requirePlace(node, at)
    this.#cache.set(textOf(cid.bytes), { node, at, weight: decodedBytes(bytes) })
    return node
  }

  /** The number of rows in a directory, including those of deleted names. */
  async count(root: CID): Promise<number> {
    const { rows, parts = [] } = await this.node(root)
    return rows ? rows.length : parts.reduce((sum, part) => sum + (part?.count ?? 0), 0)
  }

  /** All rows, sorted by name. */
  async rows(root: CID | undefined, at = ''): Promise<[name: string, row: Row][]> {
    const found: [string, Row][] = []
    for await (const rows of this.groups(root, at)) {
      for (const [name, row] of rows) found.push([name, row])
    }
    return found.sort(([a], [b]) => compareTexts(a, b))
  }

  /** All rows, in unsorted batches, which bounds the memory for a large directory. */
  async *groups(root: CID | undefined, at = ''): AsyncGenerator<readonly (readonly [name: string, row: Row])[]> {
    const waiting = root ? [{ cid: root, at }] : []
    while (waiting.length > 0) {
      const next = waiting.pop()!
      const { rows, parts = [] } = await this.node(next.cid, next.at)
      if (rows) yield rows
      for (const [digit, part] of parts.entries()) {
        if (part) waiting.push({ cid: part.cid, at: below(next.at, digit) })
      }
    }
  }

  /** Like `groups`, but only from nodes whose summary passes a test. Nodes come in a fixed order. */
  async *groupsWhere(root: CID, isWanted: (summary: Summary) => boolean, at = ''): AsyncGenerator<readonly NamedRow[]> {
    const { rows, parts = [] } = await this.node(root, at)
    if (rows) yield rows

    for (const [digit, part] of parts.entries()) {
      if (!part) continue
      const summary = await this.summaryOf(part, below(at, digit))
      if (isWanted(summary)) yield* this.groupsWhere(part.cid, isWanted, below(at, digit))
    }
  }

  /** The summary of a subtree. Form 1 does not store summaries, so there the first call reads all nodes below. */
  async summaryOf({ cid, summary }: Pick<Part, 'cid' | 'summary'>, at = ''): Promise<Summary> {
    const cached = summary ?? this.#summaries.get(textOf(cid.bytes))
    if (cached) return cached

    const { rows = [], parts = [] } = await this.node(cid, at)
    let all = summarize(rows)
    for (const [digit, part] of parts.entries()) {
      if (part) all = mergeSummaries(all, await this.summaryOf(part, below(at, digit)))
    }

    this.#summaries.set(textOf(cid.bytes), all)
    return all
  }

  async row(root: CID | undefined, name: string): Promise<Row | undefined> {
    const rows = await this.rowsOf(root, [name])
    return rows.get(name)
  }

  /** Looks up the rows of several names, reading each block only once. */
  async rowsOf(root: CID | undefined, names: Iterable<string>, at = ''): Promise<Map<string, Row>> {
    const found = new Map<string, Row>()
    const sought = Array.from(names, (name) => ({ name, digits: digitsOf(name) }))
    await this.#findRows(root, sought, at, found)
    return found
  }

  /** Adds the rows of the `sought` names in a subtree to `found`. */
  async #findRows(cid: CID | undefined, sought: HashedName[], at: string, found: Map<string, Row>): Promise<void> {
    if (!cid || sought.length === 0) return

    const { rows, parts = [] } = await this.node(cid, at)
    if (!rows) {
      for (const [digit, inPart] of byDigit(sought, at.length))
        await this.#findRows(parts[digit]?.cid, inPart, below(at, digit), found)
      return
    }

    const wanted = new Set(sought.map(({ name }) => name))
    for (const [name, row] of rows) {
      if (wanted.has(name)) found.set(name, row)
    }
  }

  /** The visible item at a path. */
  async shownAt(top: Directory | undefined, path: readonly string[]): Promise<Shown | undefined> {
    const text = path.join('/')
    const shown = await this.shownAtAll(top, [text])
    return shown.get(text)
  }

  /** The visible item at each of these paths. */
  async shownAtAll(top: Directory | undefined, paths: readonly string[]): Promise<Map<string, Shown>> {
    const found = new Map<string, Shown>()
    const sought = paths.map((path) => ({ path, names: path.split('/') }))
    await findShown(this.related, top, sought, 0, found)
    return found
  }

  /** The tree after some names have changed; undefined when none is left. */
  async change(root: CID | undefined, changes: RowChanges, form: Form): Promise<CID | undefined> {
    const all = Array.from(changes, ([name, row]) => ({ name, digits: digitsOf(name), row }))
    const part = await this.#change(root, all, '', form)
    return part?.cid
  }

  /** The names whose rows differ between two trees, with both rows, in unsorted batches. */
  async *differences(one: CID | undefined, other: CID | undefined): AsyncGenerator<readonly Difference[]> {
    const waiting = [{ one, other, at: '' }]
    while (waiting.length > 0) {
      const { one, other, at } = waiting.pop()!
      const isSame = one && other ? one.equals(other) : one === other
      if (isSame) continue

      const oneNode = one && (await this.node(one, at))
      const otherNode = other && (await this.node(other, at))
      // If either side is a leaf, compare its rows with the whole other side. Otherwise compare child by child.
      if (oneNode?.rows) {
        yield* this.#differencesFromLeaf(oneNode.rows, other, at)
      } else if (otherNode?.rows) {
        // The leaf's row comes first in each result, so swap the two rows back.
        for await (const swapped of this.#differencesFromLeaf(otherNode.rows, one, at)) {
          yield swapped.map(([name, otherRow, oneRow]) => [name, oneRow, otherRow])
        }
      } else {
        for (let digit = 0; digit < mapLimits.nodeParts; digit++) {
          waiting.push({
            one: oneNode?.parts?.[digit]?.cid,
            other: otherNode?.parts?.[digit]?.cid,
            at: below(at, digit),
          })
        }
      }
    }
  }

  /** Like `differences`, but only for names that `other` has. Reads of `one` are limited to those names. */
  async *differencesIn(one: CID | undefined, other: CID | undefined, at = ''): AsyncGenerator<readonly Difference[]> {
    if (!other || one?.equals(other)) return

    const oneNode = one && (await this.node(one, at))
    const otherNode = await this.node(other, at)
    if (oneNode?.parts && otherNode.parts) {
      for (const [digit, part] of otherNode.parts.entries())
        yield* this.differencesIn(oneNode.parts[digit]?.cid, part?.cid, below(at, digit))
      return
    }

    for await (const otherRows of this.groups(other, at)) {
      const names = otherRows.map(([name]) => name)
      const oneRows = await this.rowsOf(one, names, at)

      const pairs = otherRows.map(([name, otherRow]): Difference => [name, oneRows.get(name), otherRow])
      yield pairs.filter(([, oneRow, otherRow]) => !oneRow || !isSameRow(oneRow, otherRow!))
    }
  }

  /** The differences between the rows of a leaf and a whole subtree. */
  async *#differencesFromLeaf(
    leafRows: NonNullable<Node['rows']>,
    subtree: CID | undefined,
    at: string,
  ): AsyncGenerator<readonly Difference[]> {
    const unmatched = new Map(leafRows)
    for await (const group of this.groups(subtree, at)) {
      const differing: Difference[] = []
      for (const [name, row] of group) {
        const leafRow = unmatched.get(name)
        unmatched.delete(name)
        if (!leafRow || !isSameRow(leafRow, row)) differing.push([name, leafRow, row])
      }
      yield differing
    }
    yield Array.from(unmatched, ([name, row]) => [name, row, undefined])
  }

  /** Applies changes to the subtree at a hash prefix. Returns the new subtree, or undefined if it is empty. */
  async #change(cid: CID | undefined, changes: Change[], at: string, form: Form): Promise<Part | undefined> {
    const node = cid && (await this.node(cid, at))
    if (!node?.parts) return await this.#build(rowsAfter(node, changes), at, form)

    const parts: (Part | undefined)[] = [...node.parts]
    for (const [digit, inPart] of byDigit(changes, at.length))
      parts[digit] = await this.#change(parts[digit]?.cid, inPart, below(at, digit), form)

    const remainingParts = parts.filter((part) => part !== undefined)
    if (!fitsOneNode(remainingParts)) return await this.#save({ rows: undefined, parts }, at, remainingParts, form)

    // The remaining rows fit into one node, so merge the parts.
    const rows: [string, Row][] = []
    for (const [digit, part] of parts.entries()) rows.push(...(await this.rows(part?.cid, below(at, digit))))
    return await this.#build(rows.map(weighed), at, form)
  }

  /** Writes rows as one node if they fit, and otherwise splits them by the next digit of their hashes. */
  async #build(rows: WeighedRow[], at: string, form: Form): Promise<Part | undefined> {
    if (rows.length === 0) return undefined
    if (fitsOneNode(rows)) {
      const inOrder = rows.sort((a, b) => compareTexts(a.name, b.name)).map(({ name, row }) => [name, row] as const)
      return await this.#save({ rows: inOrder, parts: undefined }, at, rows, form)
    }

    const parts: (Part | undefined)[] = Array(mapLimits.nodeParts).fill(undefined)
    for (const [digit, inPart] of byDigit(rows, at.length))
      parts[digit] = await this.#build(inPart, below(at, digit), form)
    return await this.#save({ rows: undefined, parts }, at, rows, form)
  }

  /** Writes a node, and returns the entry that its parent needs. `contents`: the rows or parts below the node. */
  async #save(node: Node, at: string, contents: readonly Weight[], form: Form): Promise<Part> {
    const block = Block.of(codecs.dagCbor, nodeFormat.encode(node))
    await this.put(block)
    this.#cache.set(textOf(block.cid.bytes), { node, at, weight: decodedBytes(block.bytes) })

    const part = { cid: block.cid, ...sumOf(contents) }
    return form === 1 ? part : { ...part, summary: summaryFromContents(node) }
  }
}

/** The summary of a node's rows, or of its children, which from form 2 on carry their own. */
function summaryFromContents({ rows = [], parts = [] }: Node): Summary {
  let summary = summarize(rows)
  for (const child of parts) summary = mergeSummaries(summary, child?.summary ?? emptySummary)
  return summary
}

/** Memory that a block takes besides its bytes, mostly for its CID. */
const blockOverheadBytes = 1024

/** Estimates the memory of a decoded node, nearly all of which is taken by its CIDs. */
function decodedBytes(bytes: Uint8Array): number {
  return 10 * bytes.byteLength
}

/** Sorts names in the order of the tree's nodes, so that adding a batch of neighbors changes few nodes. */
export function inTreeOrder(names: Iterable<string>): string[] {
  const hashed = Array.from(names, (name) => ({ name, hash: digitsOf(name).slice(0, 16) }))
  return hashed.sort((a, b) => compareTexts(a.hash, b.hash)).map(({ name }) => name)
}

/** The hash prefix of a node's child. */
export function below(at: string, digit: number): string {
  return at + digit.toString(16)
}
