// Finds the nodes of a commit's map that no reachable member has. Members receive only a commit's new nodes, so after
// the loss of a majority a survivor may have a commit but lack the nodes of the preceding one.
import type { CID } from 'multiformats/cid'
import { linksOf } from '../../content/files/unixfs/links.ts'
import { type Block, codecs } from '../../core/block.ts'
import { type WalkDeps, walkBlocks } from '../../core/walk.ts'
import { currentLinksOf } from '../map/snapshots.ts'
import type { OpenFolder } from '../open/open-folder.ts'

export async function lackingNodes(
  { clock, random }: Pick<WalkDeps, 'clock' | 'random'>,
  { state, store, replication }: OpenFolder,
  root: CID,
  signal: AbortSignal,
): Promise<CID[]> {
  const lacking: CID[] = []
  const fetch = async (nodes: CID[]): Promise<void> => {
    const { absent } = await replication.set.probe(nodes, { signal })
    lacking.push(...absent)
    if (lacking.length === 0) await state.fetchAll(nodes, { linksOf: () => [], signal })
  }

  const mapLinksOf = (block: Block): CID[] => linksOf(block).filter(({ code }) => code === codecs.dagCbor)
  const deps = { clock, random, readable: store, linksOf: currentLinksOf(root, mapLinksOf) }
  await walkBlocks(deps, root, () => undefined, { base: state.cid, fetch, signal })
  return lacking
}
