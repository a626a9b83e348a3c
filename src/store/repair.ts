// Repairs a block that has rotted or whose file is gone from a user's file that still contains it. The new copy replaces the old
// entry in one transaction, so the block never counts as lost.
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { codecs } from '../core/block.ts'
import { limits } from '../core/limits.ts'
import type { BlockFiles, FileName } from './block-files.ts'
import type { Catalog, Listed } from './catalog.ts'
import { isSameCopy } from './entry.ts'
import type { StoreReferences } from './references.ts'

interface RepairDeps {
  catalog: Catalog
  files: BlockFiles
  references: StoreReferences
}

/** Returns false if no location has the block, if the copy cannot be written, or if the damaged copy is no longer listed. */
export async function repair({ catalog, files, references }: RepairDeps, { key, entry }: Listed): Promise<boolean> {
  const written: FileName[] = []
  let isRepaired = false
  try {
    const block = await references.read(CID.createV1(codecs.raw, Digest.decode(key)))
    if (!block) return false
    const { bytes } = block
    if (bytes.byteLength > limits.inlineBytesMax) written.push({ key, fileId: await files.write(key, bytes) })
    await files.syncShards(written)
    isRepaired = await catalog.change(() => {
      const old = catalog.entry(key)
      if (!old || !isSameCopy(old, entry)) return false
      const life = { sizeBytes: bytes.byteLength, generation: old.generation, since: old.since, held: old.held }
      const fileId = written[0]?.fileId
      if (fileId === undefined) void catalog.inline.put(key, bytes)
      catalog.set(key, fileId === undefined ? { kind: 'inline', ...life } : { kind: 'file', fileId, ...life })
      return true
    })
    return isRepaired
  } catch {
    // The caller records the loss, and the block is fetched like any other.
    return false
  } finally {
    if (!isRepaired) await files.remove(written).catch(() => {})
    files.settle(written)
  }
}
