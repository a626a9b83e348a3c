// A DAG as a whole, whatever its blocks mean: every block once, and how much that is.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { textOf } from '../../../base/bytes.ts'
import { type Block, codecs } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockReader, BlockStore } from '../../../core/ports.ts'
import { FilesError } from '../errors.ts'
import { linksOf } from '../unixfs/links.ts'
import { type WalkRules, walk } from './walk.ts'

export interface DagSize {
  blocks: number
  /** Bytes of all blocks, each counted once. */
  dagBytes: number
}

/**
 * Every block at and below the roots, parents first, in depth, each once (see Seen). Throws CODEC_UNSUPPORTED,
 * DAG_INVALID, DAG_TOO_LARGE, and what the reader throws.
 */
export function walkDag(reader: BlockReader, roots: CID[], options: Abortable = {}): AsyncGenerator<Block, void> {
  const items = roots.map((cid) => ({ cid, depth: 0 }))
  const rules = onceEach({ leafBytes: () => undefined, give: (block) => block as Block })
  return walk(reader, items, rules, options)
}

/**
 * The same with each block as often as there are ways to it. A few blocks can have more of them than anybody can walk, so this is for
 * whoever reads as they come, and may leave.
 */
export function walkDagWithRepeats(
  reader: BlockReader,
  root: CID,
  options: Abortable = {},
): AsyncGenerator<Block, void> {
  const rules: WalkRules<Item, Block> = {
    cidOf: ({ cid }) => cid,
    expand: ({ depth }, block) => ({ gives: [block!], below: below(block!, depth) }),
  }
  return walk(reader, [{ cid: root, depth: 0 }], rules, options)
}

type SizingReader = BlockReader & Partial<Pick<BlockStore, 'sizeOf'>>

/** Leaves whose sizes the reader knows are not read. Throws as `walkDag` does. */
export async function measureDag(reader: SizingReader, root: CID, options: Abortable = {}): Promise<DagSize> {
  const rules = onceEach({
    leafBytes: (cid) => reader.sizeOf?.(cid),
    give: (block, leafBytes) => block?.bytes.byteLength ?? leafBytes ?? 0,
  })
  const size = { blocks: 0, dagBytes: 0 }
  for await (const bytes of walk(reader, [{ cid: root, depth: 0 }], rules, options)) {
    size.blocks++
    size.dagBytes += bytes
  }
  return size
}

/** A DAG that was measured before. */
export interface MeasuredDag {
  root: CID
  dagBytes: number
}

/**
 * Never less than `measureDag` finds, where most of a DAG is as it was in an earlier one: only nodes that one of them has alone are read.
 * What the earlier one alone has counts too, and so does what both have at different depths. Throws as `walkDag` does.
 */
export async function measureLaterDag(
  reader: SizingReader,
  root: CID,
  earlier: MeasuredDag,
  options: Abortable = {},
): Promise<number> {
  const rules: WalkRules<CID, Block> = { cidOf: (cid) => cid, expand: (_cid, block) => ({ gives: [block!] }) }
  const [had, counted] = [new Seen(), new Seen()]
  let { dagBytes } = earlier
  let before = [earlier.root]
  let now = [root]
  while (now.length > 0) {
    const gone = new Map<string, CID>()
    for await (const block of walk(reader, before, rules, options))
      for (const link of linksOf(block)) if (had.add(link) && link.code !== codecs.raw) gone.set(keyOf(link), link)
    const added: CID[] = []
    for await (const block of walk(reader, now, rules, options)) {
      dagBytes += block.bytes.byteLength
      for (const link of linksOf(block)) {
        gone.delete(keyOf(link))
        if (had.has(link) || !counted.add(link)) continue
        if (counted.isFull) throw tooLarge()
        if (link.code !== codecs.raw) added.push(link)
        else dagBytes += reader.sizeOf?.(link) ?? (await reader.get(link, options)).bytes.byteLength
      }
    }
    before = [...gone.values()]
    now = added
  }
  return dagBytes
}

function tooLarge(): FilesError {
  return new FilesError('DAG_TOO_LARGE', `the DAG has more than ${limits.walkNodesMax} nodes with links`)
}

interface Item {
  cid: CID
  depth: number
  /** Of a leaf that need not be read. */
  leafBytes?: number | undefined
}

function onceEach<Given>({
  leafBytes,
  give,
}: {
  leafBytes(cid: CID): number | undefined
  give(block: Block | undefined, leafBytes: number | undefined): Given
}): WalkRules<Item, Given> {
  const seen = new Seen()
  return {
    cidOf(item) {
      const { cid } = item
      if (seen.has(cid)) return undefined
      if (cid.code === codecs.raw) item.leafBytes = leafBytes(cid)
      return item.leafBytes === undefined ? cid : undefined
    },
    expand({ cid, depth, leafBytes }, block) {
      if ((!block && leafBytes === undefined) || seen.has(cid)) return {}
      if (cid.code !== codecs.raw && seen.isFull) throw tooLarge()
      seen.add(cid)
      const items = block ? below(block, depth) : []
      return { gives: [give(block, leafBytes)], below: items.filter((item) => !seen.has(item.cid)) }
    },
  }
}

function below(block: Block, depth: number): Item[] {
  // A chain of records is as deep as it is long.
  if (block.cid.code === codecs.dagCbor) return linksOf(block).map((cid) => ({ cid, depth }))
  if (depth > limits.dagDepthMax)
    throw new FilesError('DAG_INVALID', `block ${block.cid} is more than ${limits.dagDepthMax} levels below its root`)
  return linksOf(block).map((cid) => ({ cid, depth: depth + 1 }))
}

/**
 * The blocks of a DAG that have been met. Whoever walks one must remember all its nodes, or a few blocks that link to each
 * other twice would have more ways through them than anyone can walk. Leaves are the mass, and forgetting one costs a
 * repetition, nothing more.
 */
export class Seen {
  readonly #nodes = new Set<string>()
  readonly #leaves = new Set<string>()

  has(cid: CID): boolean {
    return (cid.code === codecs.raw ? this.#leaves : this.#nodes).has(keyOf(cid))
  }

  /** True if no more nodes are remembered. */
  get isFull(): boolean {
    return this.#nodes.size >= limits.walkNodesMax
  }

  /** False if it is known to have been met before. */
  add(cid: CID): boolean {
    if (this.has(cid)) return false
    if (cid.code !== codecs.raw && !this.isFull) this.#nodes.add(keyOf(cid))
    if (cid.code === codecs.raw && this.#leaves.size < limits.walkLeavesMax) this.#leaves.add(keyOf(cid))
    return true
  }
}

// The codec belongs to the key: the same bytes have links as dag-pb and none as raw.
function keyOf(cid: CID): string {
  return cid.code.toString(36) + textOf(cid.multihash.bytes)
}
