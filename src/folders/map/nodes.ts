// The names of one directory as a tree of blocks, split by the hashes of the names. Its shape depends on the names and what is
// known of them alone, not on the order in which they came: two trees with the same names have the same CID, those that differ
// in one name share all blocks but a few, and what differs between two trees is found without reading the rest.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { textOf } from '../../base/bytes.ts'
import { Lru } from '../../base/lru.ts'
import { Block, codecs, sha256Text } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { BlockReader, BlockWriter } from '../../core/ports.ts'
import { invalid } from '../errors.ts'
import { nodes, rowBytes } from './encoding.ts'
import { compareTexts, isEmpty } from './entries.ts'
import { mapLimits } from './limits.ts'
import { RelatedRows } from './related.ts'
import { isSameRow } from './same.ts'
import type { Shown } from './shown.ts'
import { emptySummary, mergeSummaries, summarize } from './summary.ts'
import type { Difference, Directory, Form, NamedRow, Node, Part, Row, Summary } from './types.ts'

/** What became of a name; undefined: nothing is known of it any more. */
export type RowChanges = ReadonlyMap<string, Row | undefined>

interface Change {
  name: string
  /** Hexadecimal digits of the hash: one for each level. */
  digits: string
  row: Row | undefined
}

/** A node and the digits that lead to it: it can be at no other place. */
interface Placed {
  node: Node
  at: string
  weight: number
}

export interface NodesDeps {
  reader: BlockReader
  /** Reads only what is stored here, for blocks that are cheaper to rebuild than to wait for. Default: `reader`. */
  local?: BlockReader
  /** With `flush`, a large change does not hold all its blocks in memory. */
  writer: Pick<BlockWriter, 'put'> & Partial<Pick<BlockWriter, 'flush'>>
}

/** Blocks of maps, read and written. What is written can be read at once. */
export class Nodes {
  readonly #reader: BlockReader
  readonly #local: BlockReader
  readonly #writer: NodesDeps['writer']
  readonly #signal: AbortSignal | undefined
  /** Written, and perhaps not to be had from the reader yet. */
  readonly #written = new Map<string, Block>()
  #writtenBytes = 0
  readonly #read = new Lru<string, Placed>(limits.folderNodesKeptBytes, ({ weight }) => weight)
  /** Form 1 does not store summaries. */
  readonly #summaries = new Lru<string, Summary>(mapLimits.summariesCached)
  readonly related: RelatedRows = new RelatedRows(this)

  constructor(deps: NodesDeps, { signal }: Abortable = {}) {
    this.#reader = deps.reader
    this.#local = deps.local ?? deps.reader
    this.#writer = deps.writer
    this.#signal = signal
  }

  /** Everything written so far can be had from the reader. */
  flushed(): void {
    this.#written.clear()
    this.#writtenBytes = 0
  }

  /** What was written since is not to be had after all. */
  forgetWritten(): void {
    for (const key of this.#written.keys()) this.#read.delete(key)
    this.flushed()
  }

  /** A block of the tree or of a directory's picture. */
  async get(cid: CID): Promise<Block> {
    return this.#written.get(textOf(cid.bytes)) ?? (await this.#reader.get(cid, { signal: this.#signal }))
  }

  /** The same without fetching. */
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

  /** The node to which these digits lead. Throws FOLDER_INVALID, and what the reader throws. */
  async node(cid: CID, at = ''): Promise<Node> {
    const key = textOf(cid.bytes)
    const known = this.#read.get(key)
    return known?.at === at ? known.node : this.learn(await this.get(cid), at)
  }

  /** The node that a block is, which need not be read again soon. Throws FOLDER_INVALID. */
  learn({ cid, bytes }: Block, at: string): Node {
    const node = nodes.decode(bytes)
    requirePlace(node, at)
    this.#read.set(textOf(cid.bytes), { node, at, weight: decodedBytes(bytes) })
    return node
  }

  /** Names in a directory, those that are not shown included. */
  async count(root: CID): Promise<number> {
    const { rows, parts = [] } = await this.node(root)
    return rows ? rows.length : parts.reduce((sum, part) => sum + (part?.count ?? 0), 0)
  }

  /** All names, in order. */
  async rows(root: CID | undefined, at = ''): Promise<[name: string, row: Row][]> {
    const found: [string, Row][] = []
    for await (const rows of this.groups(root, at)) for (const [name, row] of rows) found.push([name, row])
    return found.sort(([a], [b]) => compareTexts(a, b))
  }

  /** The same, some at a time and in no order: all of a large directory take very much memory. */
  async *groups(root: CID | undefined, at = ''): AsyncGenerator<readonly (readonly [name: string, row: Row])[]> {
    const waiting = root ? [{ cid: root, at }] : []
    for (let next = waiting.pop(); next; next = waiting.pop()) {
      const { rows, parts = [] } = await this.node(next.cid, next.at)
      if (rows) yield rows
      for (const [digit, part] of parts.entries()) if (part) waiting.push({ cid: part.cid, at: below(next.at, digit) })
    }
  }

  /** The same, but only from nodes whose summary passes a test. Nodes come in a fixed order. */
  async *groupsWhere(root: CID, isWanted: (summary: Summary) => boolean, at = ''): AsyncGenerator<readonly NamedRow[]> {
    const { rows, parts = [] } = await this.node(root, at)
    if (rows) yield rows
    for (const [digit, part] of parts.entries())
      if (part && isWanted(await this.summaryOf(part, below(at, digit))))
        yield* this.groupsWhere(part.cid, isWanted, below(at, digit))
  }

  /** In form 1, the first call reads all nodes below. */
  async summaryOf({ cid, summary }: Pick<Part, 'cid' | 'summary'>, at = ''): Promise<Summary> {
    const known = summary ?? this.#summaries.get(textOf(cid.bytes))
    if (known) return known
    const { rows = [], parts = [] } = await this.node(cid, at)
    let all = summarize(rows)
    for (const [digit, part] of parts.entries())
      if (part) all = mergeSummaries(all, await this.summaryOf(part, below(at, digit)))
    this.#summaries.set(textOf(cid.bytes), all)
    return all
  }

  async row(root: CID | undefined, name: string): Promise<Row | undefined> {
    return (await this.rowsOf(root, [name])).get(name)
  }

  /** What is known of some names. Each block is read once, though the names may be all over the tree. */
  async rowsOf(root: CID | undefined, names: Iterable<string>, from = ''): Promise<Map<string, Row>> {
    const found = new Map<string, Row>()
    const find = async (cid: CID | undefined, some: Pick<Change, 'name' | 'digits'>[], at: string) => {
      if (!cid || some.length === 0) return
      const { rows, parts = [] } = await this.node(cid, at)
      if (rows) {
        const wanted = new Set(some.map(({ name }) => name))
        for (const [name, row] of rows) if (wanted.has(name)) found.set(name, row)
      } else for (const [digit, few] of byDigit(some, at.length)) await find(parts[digit]?.cid, few, below(at, digit))
    }
    const all = Array.from(names, (name) => ({ name, digits: digitsOf(name) }))
    await find(root, all, from)
    return found
  }

  /** What is shown at a path. */
  async shownAt(top: Directory | undefined, path: readonly string[]): Promise<Shown | undefined> {
    const text = path.join('/')
    return (await this.shownAtAll(top, [text])).get(text)
  }

  /** What is shown at each of these paths. */
  async shownAtAll(top: Directory | undefined, paths: readonly string[]): Promise<Map<string, Shown>> {
    const found = new Map<string, Shown>()
    const find = async (directory: Directory | undefined, some: { path: string; names: string[] }[], level: number) => {
      if (!directory) return
      const byName = Map.groupBy(some, ({ names }) => names[level]!)
      const shown = new Map((await this.related.shown(directory, byName.keys())).map((one) => [one.name, one]))
      for (const [name, few] of byName) {
        const one = shown.get(name)
        if (!one) continue
        const isHere = ({ names }: { names: string[] }) => names.length === level + 1
        for (const { path } of few.filter(isHere)) found.set(path, one)
        const deeper = few.filter((other) => !isHere(other))
        if (deeper.length > 0) await find(one.below, deeper, level + 1)
      }
    }
    const all = paths.map((path) => ({ path, names: path.split('/') }))
    await find(top, all, 0)
    return found
  }

  /** The tree after some names have changed; undefined when none is left. */
  async change(root: CID | undefined, changes: RowChanges, form: Form): Promise<CID | undefined> {
    const all = Array.from(changes, ([name, row]) => ({ name, digits: digitsOf(name), row }))
    return (await this.#change(root, all, '', form))?.cid
  }

  /** Names that differ between two trees, with what both have: some at a time and in no order, as in `groups`. */
  async *differences(one: CID | undefined, other: CID | undefined): AsyncGenerator<readonly Difference[]> {
    const waiting = [{ one, other, at: '' }]
    for (let next = waiting.pop(); next; next = waiting.pop()) {
      const { one, other, at } = next
      if (one && other ? one.equals(other) : one === other) continue
      const [left, right] = [one && (await this.node(one, at)), other && (await this.node(other, at))]
      if (left?.rows) yield* this.#differencesFrom(left.rows, other, at)
      else if (right?.rows)
        for await (const some of this.#differencesFrom(right.rows, one, at))
          yield some.map(([name, its, own]) => [name, own, its])
      else
        for (let digit = 0; digit < limits.folderNodeParts; digit++)
          waiting.push({
            one: left?.parts?.[digit]?.cid,
            other: right?.parts?.[digit]?.cid,
            at: below(at, digit),
          })
    }
  }

  /** The same, but only for names that `other` has. Reads of `one` are limited to those names. */
  async *differencesIn(one: CID | undefined, other: CID | undefined, at = ''): AsyncGenerator<readonly Difference[]> {
    if (!other || one?.equals(other)) return
    const [left, right] = [one && (await this.node(one, at)), await this.node(other, at)]
    if (left?.parts && right.parts) {
      for (const [digit, part] of right.parts.entries())
        yield* this.differencesIn(left.parts[digit]?.cid, part?.cid, below(at, digit))
      return
    }
    for await (const rows of this.groups(other, at)) {
      const own = await this.rowsOf(one, new Map(rows).keys(), at)
      const all = rows.map(([name, row]): Difference => [name, own.get(name), row])
      yield all.filter(([, mine, its]) => !mine || !isSameRow(mine, its!))
    }
  }

  /** The differences from a tree that is a single node. */
  async *#differencesFrom(
    rows: NonNullable<Node['rows']>,
    other: CID | undefined,
    at: string,
  ): AsyncGenerator<readonly Difference[]> {
    const left = new Map(rows)
    for await (const group of this.groups(other, at)) {
      const differing: Difference[] = []
      for (const [name, row] of group) {
        const own = left.get(name)
        left.delete(name)
        if (!own || !isSameRow(own, row)) differing.push([name, own, row])
      }
      yield differing
    }
    yield Array.from(left, ([name, row]) => [name, row, undefined])
  }

  async #change(cid: CID | undefined, changes: Change[], at: string, form: Form): Promise<Part | undefined> {
    const node = cid && (await this.node(cid, at))
    if (!node?.parts) {
      const rows = new Map(node?.rows)
      for (const { name, row } of changes) {
        if (row && !isEmpty(row)) rows.set(name, row)
        else rows.delete(name)
      }
      return await this.#build(Array.from(rows, weighed), at, form)
    }
    const parts: (Part | undefined)[] = [...node.parts]
    for (const [digit, some] of byDigit(changes, at.length))
      parts[digit] = await this.#change(parts[digit]?.cid, some, below(at, digit), form)
    const left = parts.filter((part) => part !== undefined)
    if (!isTogether(left)) return await this.#save({ rows: undefined, parts }, at, left, form)
    const rows: [string, Row][] = []
    for (const [digit, part] of parts.entries()) rows.push(...(await this.rows(part?.cid, below(at, digit))))
    return await this.#build(rows.map(weighed), at, form)
  }

  async #build(rows: Weighed[], at: string, form: Form): Promise<Part | undefined> {
    if (rows.length === 0) return undefined
    if (isTogether(rows)) {
      const inOrder = rows.sort((a, b) => compareTexts(a.name, b.name)).map(({ name, row }) => [name, row] as const)
      return await this.#save({ rows: inOrder, parts: undefined }, at, rows, form)
    }
    const parts: (Part | undefined)[] = Array(limits.folderNodeParts).fill(undefined)
    for (const [digit, some] of byDigit(rows, at.length)) parts[digit] = await this.#build(some, below(at, digit), form)
    return await this.#save({ rows: undefined, parts }, at, rows, form)
  }

  async #save(node: Node, at: string, inIt: readonly Weight[], form: Form): Promise<Part> {
    const block = Block.of(codecs.dagCbor, nodes.encode(node))
    await this.put(block)
    this.#read.set(textOf(block.cid.bytes), { node, at, weight: decodedBytes(block.bytes) })
    const part = { cid: block.cid, ...sumOf(inIt) }
    if (form === 1) return part
    const summaries = (node.parts ?? []).map((one) => one?.summary ?? emptySummary)
    return { ...part, summary: summaries.reduce(mergeSummaries, summarize(node.rows ?? [])) }
  }
}

/** Memory that a block takes besides its bytes, mostly for its CID. */
const blockOverheadBytes = 1024

/** What a node takes in memory, nearly all of it for the CIDs in it. */
function decodedBytes(bytes: Uint8Array): number {
  return 10 * bytes.byteLength
}

interface Weight {
  weight: number
  count: number
}

interface Weighed extends Change, Weight {
  row: Row
}

/** Rows never change, and few of a node do: the others are not encoded and hashed again. */
const known = new WeakMap<Row, Weighed>()

function weighed([name, row]: [string, Row]): Weighed {
  const before = known.get(row)
  if (before?.name === name) return before
  const now = { name, row, digits: digitsOf(name), weight: rowBytes.encode([name, row]).byteLength, count: 1 }
  known.set(row, now)
  return now
}

/** True for rows that are one node: whoever adds and removes names comes to the same. */
function isTogether(rows: readonly Weight[]): boolean {
  const { weight, count } = sumOf(rows)
  return weight <= limits.folderNodeBytes || count <= 1
}

function sumOf(rows: readonly Weight[]): Weight {
  let [weight, count] = [0, 0]
  for (const row of rows) {
    weight += row.weight
    count += row.count
  }
  return { weight, count }
}

function byDigit<T extends Pick<Change, 'digits'>>(changes: readonly T[], level: number): Map<number, T[]> {
  return Map.groupBy(changes, ({ digits }) => digitAt(digits, level))
}

/** Names in the order of the tree's nodes: to add neighbours together changes few of them. */
export function inTreeOrder(names: Iterable<string>): string[] {
  const hashed = Array.from(names, (name) => ({ name, hash: digitsOf(name).slice(0, 16) }))
  return hashed.sort((a, b) => compareTexts(a.hash, b.hash)).map(({ name }) => name)
}

function digitsOf(name: string): string {
  return sha256Text(name, 'hex')
}

function digitAt(digits: string, level: number): number {
  return Number.parseInt(digits[level]!, 16)
}

/** The digits that lead to a part of a node. */
export function below(at: string, digit: number): string {
  return at + digit.toString(16)
}

/** What others made may lead to one node in many ways, and would take for ever to read, or have one name twice. */
function requirePlace({ rows, parts }: Node, at: string): void {
  const isSound = rows ? rows.length > 0 && !parts : parts?.some((part) => part !== undefined)
  const isAstray = ([name]: readonly [string, Row], index: number) =>
    !digitsOf(name).startsWith(at) || (index > 0 && compareTexts(rows![index - 1]![0], name) >= 0)
  if (!isSound || rows?.some(isAstray)) throw invalid('names at a wrong place')
}
