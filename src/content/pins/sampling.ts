// Chooses blocks of a DAG at random, so that a member cannot predict which ones an audit will ask for.
import type { CID } from 'multiformats/cid'
import { missingBlock } from '../../base/failures.ts'
import type { Random } from '../../base/random.ts'
import { type Block, codecs } from '../../core/block.ts'
import type { BlockReader, LinksOf } from '../../core/ports.ts'
import { isLeaf } from '../../core/walk.ts'
import type { Context } from './context.ts'
import { pinLimits } from './limits.ts'

/**
 * Follows random links from the root. Returns the block at which it ends and, if it is another, a random block of the
 * path, so that inner blocks are audited too.
 */
export async function randomDescent(
  { linksOf, random }: Pick<Context, 'linksOf' | 'random'>,
  root: CID,
  read: (cid: CID) => Promise<Block>,
  isLate = (): boolean => false,
): Promise<Block[]> {
  let block = await read(root)
  let pathSample = block

  // A file is always followed to a leaf. A deeper DAG may be a long chain, which would take too long to follow, so
  // there the descent can stop at any block. The chance of stopping falls with the depth, so that the end stays
  // reachable. In a chain of n blocks, a descent reads about 8 sqrt(n) of them.
  const stopsEarly = (depth: number): boolean => {
    if (depth <= pinLimits.descentDepth) return false
    return isLate() || random.unit() < 1 / (2 * depth)
  }

  for (let depth = 1; ; depth++) {
    const links = linksIn(block, linksOf)
    if (links.length === 0 || stopsEarly(depth)) break

    // One random number makes two choices. With 5 links, a draw of 3.25 chooses link 3 and leaves the fraction 0.25.
    const draw = random.unit() * links.length
    const linkIndex = Math.floor(draw)
    const fraction = draw % 1

    // Reservoir sampling: every block of the path has the same chance to end up as the sample.
    if (fraction < 1 / depth) pathSample = block
    block = await read(links[linkIndex]!)
  }

  return pathSample === block ? [block] : [block, pathSample]
}

/** Reads up to `readsMax` blocks from the root down, in random order, and returns their links. Reads no known leaf. */
export async function linkedCids(
  { readable, linksOf, random }: Pick<Context, 'linksOf' | 'random'> & { readable: BlockReader },
  { root, readsMax }: { root: CID; readsMax: number },
  read: (cid: CID) => Promise<Block>,
): Promise<CID[]> {
  const found = new Map<string, CID>()
  const unread = isLeaf(readable, root) ? [] : [root]

  for (let reads = 0; reads < readsMax && unread.length > 0; reads++) {
    const block = await read(removeRandom(unread, random))

    for (const link of linksIn(block, linksOf)) {
      if (found.has(link.toString())) continue
      found.set(link.toString(), link)
      if (!isLeaf(readable, link)) unread.push(link)
    }
  }

  return [...found.values()]
}

/** A block that cannot be decoded is treated as having no links. */
function linksIn(block: Block, linksOf: LinksOf): CID[] {
  try {
    return linksOf(block)
  } catch {
    return []
  }
}

/**
 * Yields the local blocks of the DAG below `root` in random order, in batches of one audit. With `listed`, it yields
 * those blocks instead, and follows no links. Skips unreadable blocks. There is always a last batch, which may be
 * empty.
 */
export async function* localBatches(
  { store, linksOf, random }: Pick<Context, 'linksOf' | 'random'> & { store: BlockReader },
  { root, listed }: { root: CID; listed: readonly CID[] | undefined },
  signal: AbortSignal | undefined,
): AsyncGenerator<Block[], undefined> {
  let blocks: Block[] = []
  const queuedLinks = new Set<string>()
  const unvisited = listed ? [...listed] : [root]

  while (unvisited.length > 0) {
    const cid = removeRandom(unvisited, random)

    const block = await store.get(cid, { signal }).catch(missingBlock)
    signal?.throwIfAborted()
    if (!block) continue
    blocks.push(block)

    const followsLinks = cid.code !== codecs.raw && !listed
    const links = followsLinks ? linksOf(block) : []
    for (const link of links) {
      if (queuedLinks.has(link.toString())) continue
      queuedLinks.add(link.toString())
      unvisited.push(link)
    }

    if (blocks.length < pinLimits.audited) continue
    yield blocks
    blocks = []
  }

  yield blocks
}

/** Removes a random item from a list that is not empty. The last item takes its place. */
export function removeRandom<T>(items: T[], random: Random): T {
  const at = Math.floor(random.unit() * items.length)
  const item = items[at]!
  items[at] = items.at(-1)!
  items.pop()
  return item
}
