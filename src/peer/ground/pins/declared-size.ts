// The size of a local pin, for listings. Nothing stores it, since that would cost every `add` a write. It is what the
// root declares, which counts a repeated block each time, and which a stranger may have got wrong.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { declaredDagBytes, linksOf } from '../../../content/files/unixfs/links.ts'
import { codecs } from '../../../core/block.ts'
import type { BlockStore } from '../../../core/ports.ts'
import { isLeaf, keyOfNode } from '../../../core/walk.ts'

type Blocks = Pick<BlockStore, 'get' | 'sizeOf' | 'isKnownLeaf'>

/** Structured data declares no sizes, so its blocks are added up. This bounds the cost of one line of a listing. */
const blocksMax = 64

/** Null if a block is not here, or structured data has too many blocks. */
export async function declaredSize(store: Blocks, root: CID, options: Abortable): Promise<number | null> {
  try {
    const sizeBytes = await addUp(store, root, options)
    return Number.isSafeInteger(sizeBytes) ? sizeBytes : null
  } catch {
    // One damaged root must not hide the other pins.
    options.signal?.throwIfAborted()
    return null
  }
}

async function addUp(store: Blocks, root: CID, options: Abortable): Promise<number | null> {
  const blocks = new Map([[keyOfNode(root), root]])
  let sizeBytes = 0

  for (const cid of blocks.values()) {
    const blockBytes = store.sizeOf(cid)
    if (blockBytes === undefined || blocks.size > blocksMax) return null

    const node = isLeaf(store, cid) ? undefined : await store.get(cid, options)
    if (node && cid.code === codecs.dagPb) {
      sizeBytes += declaredDagBytes(node)
      continue
    }

    sizeBytes += blockBytes
    for (const link of node ? linksOf(node) : []) blocks.set(keyOfNode(link), link)
  }

  return sizeBytes
}
