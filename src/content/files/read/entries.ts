// Lists the nodes directly below a stored node that a path can lead to or through: the entries of a directory, the
// shards of a large one, and the links of structured data. The chunks of a file are not among them.
import type { CID } from 'multiformats/cid'
import { missingBlock } from '../../../base/failures.ts'
import { isPrivateBlock } from '../../../core/block.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { isLeaf } from '../../../core/walk.ts'
import { FilesError } from '../errors.ts'
import { linksOf } from '../unixfs/links.ts'
import { unixfsOf } from '../unixfs/unixfs.ts'

/** Undefined if the block cannot be read. Links to the blocks of private folders are left out. */
export async function entriesBelow(store: BlockReader, cid: CID, signal: AbortSignal): Promise<CID[] | undefined> {
  if (isLeaf(store, cid)) return []

  const block = await store.get(cid, { signal }).catch(missingBlock)
  signal.throwIfAborted()
  if (!block) return undefined

  try {
    if (unixfsOf(block).type === 'file') return []
    return linksOf(block).filter((link) => !isPrivateBlock(link))
  } catch (error) {
    // No path leads through a block that cannot be decoded.
    if (error instanceof FilesError) return []
    throw error
  }
}
