// A file that comes from others has been fetched into the store as blocks, and written out from there. Where the disk can clone files
// its bytes need not stay twice: the store keeps a clone of what was written, and lets go of the blocks.
import type { CID } from 'multiformats/cid'
import { codecs } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockStore, BlockWriter, Clone } from '../../../core/ports.ts'
import { leavesOf } from '../../../content/files/read/read.ts'

interface Written {
  cid: CID
  sizeBytes: number
  /** Where it has just been written, and nobody else writes. */
  path: string
}

/** Gives a written file its place by `place`, and keeps its bytes once if that has been done. Throws what `place` throws. */
export async function placeOnce(
  store: BlockStore,
  { cid, sizeBytes, path }: Written,
  place: () => Promise<boolean>,
): Promise<boolean> {
  if (sizeBytes <= limits.inlineBytesMax) return await place()
  using lease = store.lease('a file of a folder')
  await using writer = store.writer(lease)
  // In its place it is its owner's, who may change it at once.
  const clone = await writer.clone?.(path)
  const isPlaced = await place()
  // Where it fails the blocks are still there.
  if (clone && isPlaced) await lieIn(clone, { store, writer, cid }).catch(() => {})
  return isPlaced
}

async function lieIn(
  clone: Clone,
  { store, writer, cid }: Pick<Written, 'cid'> & { store: BlockStore; writer: BlockWriter },
): Promise<void> {
  // Whoever told of the file may have told a wrong size.
  const whole = [{ cid, offset: 0, length: store.sizeOf(cid) ?? 0 }]
  // Others have more in them than the file.
  for await (const leaf of cid.code === codecs.raw ? whole : leavesOf(store, cid, { skipRaw: true }))
    if (leaf.cid.code === codecs.raw) await writer.putCloned!(leaf.cid, { clone, ...leaf })
  await writer.flush()
}
