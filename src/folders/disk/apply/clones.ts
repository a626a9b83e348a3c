// Avoids storing a received file twice. A clone is a copy-on-write copy of a file, which takes no extra space. Where
// the file system supports clones, the store replaces the fetched blocks with a clone of the written file.
import type { CID } from 'multiformats/cid'
import { logged } from '../../../base/failures.ts'
import type { Log } from '../../../base/log.ts'
import { leavesOf } from '../../../content/files/read/read.ts'
import { codecs } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockStore, BlockWriter, Clone } from '../../../core/ports.ts'

interface Written {
  cid: CID
  sizeBytes: number
  /** The temporary file, to which no other program writes. */
  path: string
}

/** Calls `place` and, if that placed the file, replaces its blocks with a clone. Throws the errors of `place`. */
export async function placeAndClone(
  { store, log }: { store: BlockStore; log: Log },
  { cid, sizeBytes, path }: Written,
  place: () => Promise<boolean>,
): Promise<boolean> {
  if (sizeBytes <= limits.inlineBytesMax) return await place()

  using lease = store.lease('a file of a folder')
  await using writer = store.writer(lease)

  // Clone first: once the file is placed, the user may change it.
  const clone = await writer.clone?.(path)
  const isPlaced = await place()

  // After a failure, the store still has the fetched blocks.
  if (clone && isPlaced)
    await storeAsClone(clone, { store, writer, cid }).catch(logged(log, 'replace blocks with a clone'))
  return isPlaced
}

async function storeAsClone(
  clone: Clone,
  { store, writer, cid }: Pick<Written, 'cid'> & { store: BlockStore; writer: BlockWriter },
): Promise<void> {
  // Use the stored size, since the sender may have reported a wrong one.
  const whole = [{ cid, offset: 0, length: store.sizeOf(cid) ?? 0 }]

  // Only raw leaves consist of the file's bytes alone.
  const leaves = cid.code === codecs.raw ? whole : leavesOf(store, cid, { skipRaw: true })
  for await (const leaf of leaves) {
    if (leaf.cid.code === codecs.raw) await writer.putCloned!(leaf.cid, { clone, ...leaf })
  }

  await writer.flush()
}
