// Verifies and leases a small DAG that is stored already, without the commit and the session of a fetch.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../base/abort.ts'
import { missingBlock } from '../base/failures.ts'
import type { BlockStore, BlockWriter, LinksOf } from './ports.ts'
import { keyOfNode } from './walk.ts'

interface SmallDagDeps {
  store: Pick<BlockStore, 'get' | 'sizeOf'>
  linksOf: LinksOf
  writer: Pick<BlockWriter, 'touch'>
}

interface Bounds extends Abortable {
  bytesMax: number
  blocksMax?: number
}

/**
 * Reads and touches every block. False if one is missing or damaged, `linksOf` refuses one, or the DAG exceeds the
 * bounds. The caller must flush the writer, at the latest with the root that keeps the DAG.
 */
export async function touchSmallDag(deps: SmallDagDeps, root: CID, bounds: Bounds): Promise<boolean> {
  const isTouched = await touchAll(deps, root, bounds).catch(missingBlock)
  bounds.signal?.throwIfAborted()

  return isTouched === true
}

async function touchAll({ store, linksOf, writer }: SmallDagDeps, root: CID, bounds: Bounds): Promise<boolean> {
  const { bytesMax, blocksMax = Number.POSITIVE_INFINITY, signal } = bounds
  const blocks = new Map([[keyOfNode(root), root]])
  let sizeBytes = 0

  for (const cid of blocks.values()) {
    sizeBytes += store.sizeOf(cid) ?? Number.POSITIVE_INFINITY
    if (sizeBytes > bytesMax || blocks.size > blocksMax || !writer.touch(cid)) return false

    const block = await store.get(cid, { signal })
    for (const link of linksOf(block)) blocks.set(keyOfNode(link), link)
  }

  return true
}
