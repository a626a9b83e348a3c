// Walks and measures whole DAGs. It only follows links, so it works on any content, not just on UnixFS.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { textOf } from '../../../base/bytes.ts'
import { type Block, codecs } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockReader, BlockStore } from '../../../core/ports.ts'
import { isLeaf } from '../../../core/walk.ts'
import { FilesError } from '../errors.ts'
import { fileIoLimits } from '../limits.ts'
import { linksOf } from '../unixfs/links.ts'
import { type WalkRules, walk } from './walk.ts'

export interface DagSize {
  blocks: number
  /** Bytes of all blocks, each counted once. */
  dagBytes: number
}

/** A block that a walk has found a link to. */
interface Item {
  cid: CID
  depth: number
  /** Set by `onceEach` for a leaf that it does not read because its size is known. */
  leafBytes?: number | undefined
}

/**
 * Yields every block at and below the roots, depth-first with parents first. Duplicates are skipped, up to the limit on
 * remembered leaves (see `Seen`). Throws CODEC_UNSUPPORTED, DAG_INVALID, DAG_TOO_LARGE, and what the reader throws.
 */
export function walkDag(reader: BlockReader, roots: CID[], options: Abortable = {}): AsyncGenerator<Block, void> {
  const items = roots.map((cid) => ({ cid, depth: 0 }))
  const rules = onceEach({ knownSizeOf: () => undefined, resultOf: (block) => block as Block })
  return walk(reader, items, rules, options)
}

/**
 * Like `walkDag`, but yields a block once for each path to it. A few blocks can have exponentially many paths, so use
 * this only for a consumer that streams the blocks and can stop early.
 */
export function walkDagWithRepeats(
  reader: BlockReader,
  root: CID,
  options: Abortable = {},
): AsyncGenerator<Block, void> {
  const rules: WalkRules<Item, Block> = {
    cidOf: ({ cid }) => cid,
    expand: ({ depth }, block) => ({ gives: [block!], below: childrenOf(block!, depth) }),
  }
  return walk(reader, [{ cid: root, depth: 0 }], rules, options)
}

export type SizingReader = BlockReader & Partial<Pick<BlockStore, 'sizeOf'>>

/** Counts a DAG's blocks and bytes, without reading leaves whose sizes the reader knows. Throws as `walkDag` does. */
export async function measureDag(reader: SizingReader, root: CID, options: Abortable = {}): Promise<DagSize> {
  const rules = onceEach({
    knownSizeOf: (cid) => (isLeaf(reader, cid) ? reader.sizeOf?.(cid) : undefined),
    resultOf: (block, leafBytes) => block?.bytes.byteLength ?? leafBytes ?? 0,
  })

  const size = { blocks: 0, dagBytes: 0 }
  for await (const bytes of walk(reader, [{ cid: root, depth: 0 }], rules, options)) {
    size.blocks++
    size.dagBytes += bytes
  }
  return size
}

/** How far `isNearRoot` searches, so that its cost does not grow with the DAG. */
const nearRoot = { nodesMax: 32, linksMax: 1_024 }

/** True if a breadth-first search of the first few nodes finds `part` below `root`. */
export async function isNearRoot(reader: BlockReader, root: CID, part: CID, options: Abortable): Promise<boolean> {
  const partKey = keyOf(part)
  const nodes = isLeaf(reader, root) ? [] : [root]
  let linkCount = 0

  for (const cid of nodes) {
    const links = linksOf(await reader.get(cid, options))
    if (links.some((link) => keyOf(link) === partKey)) return true

    linkCount += links.length
    if (linkCount > nearRoot.linksMax) return false

    const children = links.filter((link) => !isLeaf(reader, link))
    nodes.push(...children.slice(0, nearRoot.nodesMax - nodes.length))
  }
  return false
}

export function tooLarge(): FilesError {
  return new FilesError('DAG_TOO_LARGE', `the DAG has more than ${limits.walkNodesMax} nodes with links`)
}

interface Visitor<Result> {
  /** The size of a leaf that need not be read; undefined for any other block. */
  knownSizeOf(cid: CID): number | undefined
  /** What the walk yields for a block, or for a leaf that was not read. */
  resultOf(block: Block | undefined, leafBytes: number | undefined): Result
}

/**
 * Rules for a walk that visits each block once. For each item, the walk first asks `cidOf` which block to read, if any.
 * Later it passes that block to `expand`, which returns the results to yield (`gives`) and the next items (`below`).
 */
function onceEach<Result>({ knownSizeOf, resultOf }: Visitor<Result>): WalkRules<Item, Result> {
  const seen = new Seen()

  return {
    cidOf(item) {
      const { cid } = item
      if (seen.has(cid)) return undefined

      // A leaf is read only if its size is unknown. The size is kept in the item for `expand`.
      item.leafBytes = knownSizeOf(cid)
      return item.leafBytes === undefined ? cid : undefined
    },
    expand({ cid, depth, leafBytes }, block) {
      // An item has neither a block nor a size if `cidOf` skipped it as a duplicate.
      const wasSkipped = !block && leafBytes === undefined
      if (wasSkipped) return {}

      // The walk reads ahead, so the same block may have been visited since `cidOf` was called for this item.
      if (seen.has(cid)) return {}

      if (cid.code !== codecs.raw && seen.isFull) throw tooLarge()
      seen.add(cid)

      const children = block ? childrenOf(block, depth) : []
      return { gives: [resultOf(block, leafBytes)], below: children.filter((child) => !seen.has(child.cid)) }
    },
  }
}

function childrenOf(block: Block, depth: number): Item[] {
  // Only dag-pb links count towards the depth limit, because a chain of linked values can be of any length.
  if (block.cid.code !== codecs.dagPb) return linksOf(block).map((cid) => ({ cid, depth }))

  if (depth > limits.dagDepthMax)
    throw new FilesError('DAG_INVALID', `block ${block.cid} is more than ${limits.dagDepthMax} levels below its root`)
  return linksOf(block).map((cid) => ({ cid, depth: depth + 1 }))
}

/**
 * The blocks that a walk has visited. All inner nodes must be remembered, or a few blocks with duplicate links would
 * have exponentially many paths to walk. Leaves are far more numerous and are remembered only up to a limit, since
 * forgetting one merely repeats it.
 */
export class Seen {
  readonly #nodes = new Set<string>()
  readonly #leaves = new Set<string>()

  has(cid: CID): boolean {
    const remembered = cid.code === codecs.raw ? this.#leaves : this.#nodes
    return remembered.has(keyOf(cid))
  }

  /** True if the limit on remembered inner nodes has been reached. */
  get isFull(): boolean {
    return this.#nodes.size >= limits.walkNodesMax
  }

  /** Remembers the block, unless the limit for its kind is reached. True if it was not remembered before. */
  add(cid: CID): boolean {
    if (this.has(cid)) return false

    if (cid.code === codecs.raw) {
      if (this.#leaves.size < fileIoLimits.walkLeavesMax) this.#leaves.add(keyOf(cid))
    } else if (!this.isFull) {
      this.#nodes.add(keyOf(cid))
    }
    return true
  }
}

// The key includes the codec, because the same bytes have links as dag-pb and none as raw.
export function keyOf(cid: CID): string {
  return cid.code.toString(36) + textOf(cid.multihash.bytes)
}
