// Visits the blocks of a DAG. Given an earlier DAG, it skips the subtrees that it finds in both, so it visits all new
// blocks and may visit some old ones. A node is any block that is not raw. Unreadable nodes are reported, not thrown.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../base/abort.ts'
import { Breaks } from '../base/breaks.ts'
import { textOf } from '../base/bytes.ts'
import type { Clock } from '../base/clock.ts'
import type { Random } from '../base/random.ts'
import { type Block, codecs, impliedBytes } from './block.ts'
import { BlockIndex } from './block-index.ts'
import { limits } from './limits.ts'
import type { BlockReader, BlockStore, LinksOf } from './ports.ts'

/** `index`: a block that has links or is DAG-CBOR. `data`: any other block. */
export type Kind = 'data' | 'index'

export interface WalkDeps {
  readable: Pick<BlockStore, 'has' | 'get' | 'isKnownLeaf'>
  linksOf: LinksOf
  clock: Clock
  random: Random
}

export interface WalkOptions extends Abortable {
  /** The root of the earlier DAG, whose blocks may be skipped. */
  base?: CID | undefined
  /** Gets the chance to fetch nodes that are not here, before they are read. */
  fetch?: (nodes: CID[]) => Promise<void>
  /** True for a node that is to be left out, with all below it. */
  skips?: (node: CID) => boolean
}

/** `unreadable`: a node whose links are unknown. */
export type Visit = (cid: CID, kind: Kind | 'unreadable') => Promise<void> | undefined

/** Visits depth-first, parents before children: each node once, and a raw block once for each link to it. */
export async function walkBlocks(deps: WalkDeps, root: CID, visit: Visit, options: WalkOptions = {}): Promise<void> {
  const { base, fetch, skips, signal } = options
  const breaks = new Breaks(deps.clock)
  const seen = nodeIndex(deps)
  if (base) await markShared(deps, { base, root, seen, breaks, signal })

  const stack: CID[] = []
  // Fetches the absent nodes among the links, and pushes the links in reverse, so that the first is visited first.
  const push = async (links: CID[]): Promise<void> => {
    const absent = links.filter((link) => isNode(link) && !seen.has(link) && !deps.readable.has(link))
    if (absent.length > 0) await fetch?.(absent)
    for (let at = links.length - 1; at >= 0; at--) stack.push(links[at]!)
  }

  await push([root])
  while (stack.length > 0) {
    const cid = stack.pop()!
    // The bytes of some blocks follow from their CIDs. Those are not stored, and not visited.
    const isStored = !impliedBytes(cid)
    if (!isNode(cid)) {
      // Await only a real promise, because most blocks are raw and each `await` has a cost.
      const visiting = isStored ? visit(cid, 'data') : undefined
      if (visiting) await visiting
      continue
    }

    if (seen.has(cid) || skips?.(cid)) continue
    seen.set(cid)
    await breaks.due({ signal })

    const links = await linksAt(deps, cid, signal)
    if (isStored) await visit(cid, links ? kindOf(cid, links) : 'unreadable')
    await push(links ?? [])
  }
}

/**
 * True if every block of a DAG can be read here. Only its nodes are read. Calls that share `verdicts` stop at each
 * other's roots, so that checking every head of a chain does not walk the chain each time.
 */
export async function hasAllBlocks(
  deps: WalkDeps,
  root: CID,
  { verdicts, signal }: Abortable & { verdicts?: Map<string, boolean> },
): Promise<boolean> {
  let hasAll = true
  let blockCount = 0
  const visit = (cid: CID, kind: Kind | 'unreadable'): undefined => {
    hasAll &&= kind !== 'unreadable' && deps.readable.has(cid)
    blockCount++
  }
  // Skip everything once a block is missing, and any DAG that has a verdict already.
  const skips = (node: CID): boolean => {
    const verdict = verdicts?.get(keyOfNode(node))
    if (verdict === false) hasAll = false
    return !hasAll || verdict !== undefined
  }

  await walkBlocks(deps, root, visit, { skips, signal })
  if (blockCount >= limits.rememberedFromBlocks) verdicts?.set(keyOfNode(root), hasAll)
  return hasAll
}

/**
 * True if a walk need not read the block to learn that it has no links. Every walk that only follows links must ask
 * this instead of testing for the raw codec, or it reads all file data that has Kubo's default CIDs.
 */
export function isLeaf(reader: BlockReader, cid: CID): boolean {
  return cid.code === codecs.raw || reader.isKnownLeaf?.(cid) === true
}

/** Equal for both versions of a CID. It includes the codec, because the same bytes have links only as a node. */
export function keyOfNode({ code, multihash }: CID): string {
  return `${code.toString(36)} ${textOf(multihash.bytes)}`
}

/** A block without links is data unless it is DAG-CBOR: older import profiles keep file data in dag-pb leaves. */
export function kindOf({ code }: CID, links: readonly CID[]): Kind {
  return links.length === 0 && code !== codecs.dagCbor ? 'data' : 'index'
}

/**
 * Adds nodes of `base` to `seen`, so that the walk skips the subtrees that `root` shares with it. Descends both DAGs
 * level by level, and only into nodes that they do not share.
 */
async function markShared(deps: WalkDeps, options: Pacing & { base: CID; root: CID; seen: BlockIndex }): Promise<void> {
  const { base, root, seen } = options
  let baseLevel = [base]
  let rootLevel = [root]
  while (baseLevel.length > 0 && rootLevel.length > 0) {
    const inRootLevel = nodeIndex(deps)
    for (const cid of rootLevel) inRootLevel.set(cid)
    const onlyInBase = baseLevel.filter((cid) => !inRootLevel.has(cid) && !seen.has(cid))

    for (const cid of baseLevel) seen.set(cid)
    const onlyInRoot = rootLevel.filter((cid) => !seen.has(cid))
    if (onlyInRoot.length === 0 || onlyInBase.length === 0) return

    baseLevel = await childNodesOf(deps, onlyInBase, options)
    rootLevel = await childNodesOf(deps, onlyInRoot, options)
  }
}

function nodeIndex({ random }: WalkDeps): BlockIndex {
  return new BlockIndex(random, { isByCodec: true })
}

/** Lets a long walk pause for other work, and be cancelled. */
interface Pacing extends Abortable {
  breaks: Breaks
}

/** The distinct nodes to which the nodes of one level link. */
async function childNodesOf(deps: WalkDeps, level: readonly CID[], { breaks, signal }: Pacing): Promise<CID[]> {
  const collected = nodeIndex(deps)
  const nodes: CID[] = []

  for (const cid of level) {
    await breaks.due({ signal })
    const links = await linksAt(deps, cid, signal)
    for (const link of links ?? []) {
      if (!isNode(link) || collected.has(link)) continue
      collected.set(link)
      nodes.push(link)
    }
  }

  return nodes
}

async function linksAt(
  { readable, linksOf }: WalkDeps,
  cid: CID,
  signal: AbortSignal | undefined,
): Promise<CID[] | undefined> {
  let block: Block
  try {
    if (!readable.has(cid)) return undefined
    if (isLeaf(readable, cid)) return []
    block = await readable.get(cid, { signal })
  } catch {
    signal?.throwIfAborted()
    return undefined
  }

  try {
    return linksOf(block)
  } catch {
    // Treat a malformed block as one without links, since it must still be kept.
    return []
  }
}

const isNode = ({ code }: CID): boolean => code !== codecs.raw
