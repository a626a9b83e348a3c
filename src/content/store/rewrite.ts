// Writes a new copy of blocks that the catalog lists: when they are repaired, when a file that holds many blocks (a
// clone or pack) is compacted, and when their disk is removed. The new copy is durable before one transaction replaces
// the old entry, so a crash leaves one of the two copies listed, and at worst the other as an orphaned file.
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { eachOf } from '../../base/parallel.ts'
import { codecs } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { BlockReader, LinksOf } from '../../core/ports.ts'
import { cloneName, type FileName } from './block-files.ts'
import type { Catalog, Listed } from './catalog.ts'
import { looksLikeNode } from './disks/packs.ts'
import type { Packed, SpreadFiles } from './disks/spread-files.ts'
import { isSameCopy } from './entry.ts'
import { isUnreadable } from './errors.ts'
import { storeLimits } from './limits.ts'

export interface RewriteDeps {
  catalog: Catalog
  files: SpreadFiles
}

export interface MoveDeps extends RewriteDeps {
  reader: BlockReader
  linksOf: LinksOf
}

/** A block to rewrite. With `isNode`, it is stored inside the catalog whatever its size. */
type Copy = Listed & { bytes: Uint8Array; isNode?: boolean }

/**
 * Returns the blocks that were replaced, whose old files the caller must delete. A block is skipped if its entry was
 * changed or removed meanwhile.
 */
export async function rewrite({ catalog, files }: RewriteDeps, copies: readonly Copy[]): Promise<Listed[]> {
  const own = new Map<Copy, FileName>()
  const packed = new Map<Copy, Packed>()
  const content = copies.filter(({ isNode }) => !isNode)
  const isSmall = ({ bytes }: Copy): boolean => bytes.byteLength <= limits.inlineBytesMax
  const replace = (copy: Copy): boolean => {
    const { key, entry, bytes } = copy
    const old = catalog.entry(key)
    const place = packed.get(copy)
    const file = own.get(copy)
    if (!old || !isSameCopy(old, entry)) {
      if (place) catalog.clones.note({ fileId: place.fileId, isUnneeded: true, isLost: false })
      return false
    }
    const life = { sizeBytes: bytes.byteLength, generation: old.generation, since: old.since, held: old.held }
    if (file) catalog.set(key, { kind: 'file', fileId: file.fileId, ...life })
    else
      catalog.set(key, place ? { kind: 'cloned', ...place, ...life } : { ...catalog.inline.put(key, bytes), ...life })
    return true
  }
  let replaced: Copy[] = []
  try {
    for (const copy of content.filter((copy) => !isSmall(copy)))
      own.set(copy, { key: copy.key, fileId: await files.write(copy.key, copy.bytes) })
    await files.pack(content.filter(isSmall), packed)
    await files.syncShards([...own.values(), ...packsOf(packed)])
    replaced = await catalog.change(() => copies.filter(replace))
    return replaced
  } finally {
    const kept = new Set(replaced)
    const unneeded = [...own].flatMap(([copy, name]) => (kept.has(copy) ? [] : [name]))
    const empty = packsOf(packed).filter(({ fileId }) => !catalog.clones.has(fileId))
    await files.removeUnused([...unneeded, ...empty])
    files.settle([...own.values(), ...packsOf(packed)])
  }
}

/**
 * Reads blocks and rewrites them, skipping unreadable ones. The failed read has already recorded such a block as lost,
 * unless its disk is absent.
 */
export async function move(deps: MoveDeps, some: readonly Listed[]): Promise<Listed[]> {
  const read = new Map<Listed, Copy>()
  await eachOf(some, storeLimits.fileWritesMax, async (listed) => {
    try {
      const block = await deps.reader.get(CID.createV1(codecs.raw, Digest.decode(listed.key)))
      const isNode = deps.files.isSpread && listed.entry.kind === 'file' && looksLikeNode(block, deps.linksOf)
      read.set(listed, { ...listed, bytes: block.bytes, isNode })
    } catch (error) {
      if (!isUnreadable(error)) throw error
    }
  })
  const copies = some.flatMap((listed) => read.get(listed) ?? [])
  return await rewrite(deps, copies)
}

/** Splits blocks into batches for one transaction each, limited in size and in number of blocks. */
export function* inBatches(all: readonly Listed[]): Generator<Listed[]> {
  let from = 0
  let sizeBytes = 0
  for (const [at, { entry }] of all.entries()) {
    sizeBytes += entry.sizeBytes
    if (sizeBytes < storeLimits.writeBytesMax && at + 1 - from < storeLimits.collectBatchBlocks && at < all.length - 1)
      continue
    yield all.slice(from, at + 1)
    from = at + 1
    sizeBytes = 0
  }
}

export function packsOf(places: ReadonlyMap<unknown, Packed>): FileName[] {
  return Array.from(new Set(Array.from(places.values(), ({ fileId }) => fileId)), cloneName)
}
