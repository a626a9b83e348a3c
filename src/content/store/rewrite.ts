// Writes a new copy of blocks that the catalog lists: when they are repaired, when a file that holds many blocks is
// compacted, and when their disk is removed. The new copy is durable before one transaction replaces the old entry, so
// a crash leaves one of the two copies listed, and at worst the other as an orphaned file.
//
// A large block gets a file of its own. A small one goes into the catalog or, if there are added disks, into a *pack*:
// a file of many small blocks. The catalog treats packs like *clones* (copies of users' files), which also hold many
// blocks. Both have entries of kind `cloned`, and `catalog.clones` indexes both.
import { eachOf } from '../../base/parallel.ts'
import { limits } from '../../core/limits.ts'
import type { BlockReader, LinksOf } from '../../core/ports.ts'
import { cloneName, type FileName } from './block-files.ts'
import type { Catalog, Listed } from './catalog.ts'
import { looksLikeNode } from './disks/packs.ts'
import type { SpreadFiles } from './disks/spread-files.ts'
import type { Packed } from './disks/spread-writer.ts'
import { isSameCopy, rawCidOf } from './entry.ts'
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

/** Where the new copies were written. A copy that is in neither map goes into the catalog. */
interface Written {
  ownFiles: Map<Copy, FileName>
  packPlaces: Map<Copy, Packed>
}

/**
 * Returns the blocks that were replaced, whose old files the caller must delete. A block is skipped if its entry was
 * changed or removed meanwhile.
 */
export async function rewrite({ catalog, files }: RewriteDeps, copies: readonly Copy[]): Promise<Listed[]> {
  const leaves = copies.filter(({ isNode }) => !isNode)
  const largeLeaves = leaves.filter((copy) => !isSmall(copy))
  const smallLeaves = leaves.filter(isSmall)

  // These are filled step by step, so that the cleanup knows what was done before a failure.
  const written: Written = { ownFiles: new Map(), packPlaces: new Map() }
  let replaced: Copy[] = []

  try {
    for (const copy of largeLeaves) {
      const fileId = await files.write(copy.key, copy.bytes)
      written.ownFiles.set(copy, { key: copy.key, fileId })
    }
    await files.pack(smallLeaves, written.packPlaces)
    await files.syncShards(filesOf(written))

    replaced = await catalog.change(() => copies.filter((copy) => replaceEntry(catalog, copy, written)))
    return replaced
  } finally {
    await files.removeUnused(unusedFilesOf(catalog, written, new Set(replaced)))
    // The files are now listed or abandoned, so the search for orphaned files need no longer skip them.
    files.settle(filesOf(written))
  }
}

function isSmall({ bytes }: Copy): boolean {
  return bytes.byteLength <= limits.inlineBytesMax
}

function filesOf({ ownFiles, packPlaces }: Written): FileName[] {
  return [...ownFiles.values(), ...packsOf(packPlaces)]
}

/** The written files in which the catalog lists no block. */
function unusedFilesOf(catalog: Catalog, { ownFiles, packPlaces }: Written, replaced: ReadonlySet<Copy>): FileName[] {
  const unused: FileName[] = []
  for (const [copy, name] of ownFiles) {
    if (!replaced.has(copy)) unused.push(name)
  }

  const emptyPacks = packsOf(packPlaces).filter(({ fileId }) => !catalog.clones.has(fileId))
  return [...unused, ...emptyPacks]
}

/** Within a transaction: lists the new copy of a block. Returns false if the old one is no longer listed. */
function replaceEntry(catalog: Catalog, copy: Copy, { ownFiles, packPlaces }: Written): boolean {
  const { key, entry, bytes } = copy
  const old = catalog.entry(key)
  const place = packPlaces.get(copy)
  const file = ownFiles.get(copy)

  if (!old || !isSameCopy(old, entry)) {
    // The pack now contains an unlisted block. Flag it for compaction.
    if (place) catalog.clones.note({ fileId: place.fileId, isUnneeded: true, isLost: false })
    return false
  }

  const { generation, since, held, leafCodec } = old
  const life = { sizeBytes: bytes.byteLength, generation, since, held, leafCodec }
  if (file) {
    catalog.set(key, { kind: 'file', fileId: file.fileId, ...life })
  } else if (place) {
    catalog.set(key, { kind: 'cloned', ...place, ...life })
  } else {
    const inline = catalog.inline.put(key, bytes)
    catalog.set(key, { ...inline, ...life })
  }
  return true
}

/**
 * Reads blocks and rewrites them, skipping unreadable ones. The failed read has already recorded such a block as lost,
 * unless its disk is absent.
 */
export async function move(deps: MoveDeps, blocks: readonly Listed[]): Promise<Listed[]> {
  const copiesByBlock = new Map<Listed, Copy>()
  await eachOf(blocks, storeLimits.fileWritesMax, async (listed) => {
    try {
      const block = await deps.reader.get(rawCidOf(listed.key))
      // With added disks, a node (a block with links) belongs in the catalog, so that it survives the loss of a disk.
      const isNode = deps.files.isSpread && listed.entry.kind === 'file' && looksLikeNode(block, deps.linksOf)
      copiesByBlock.set(listed, { ...listed, bytes: block.bytes, isNode })
    } catch (error) {
      if (!isUnreadable(error)) throw error
    }
  })

  const copies = blocks.map((listed) => copiesByBlock.get(listed)).filter((copy) => copy !== undefined)
  return await rewrite(deps, copies)
}

/** Splits blocks into batches for one transaction each, limited in size and in number of blocks. */
export function* inBatches(blocks: readonly Listed[]): Generator<Listed[]> {
  let batch: Listed[] = []
  let sizeBytes = 0

  for (const listed of blocks) {
    batch.push(listed)
    sizeBytes += listed.entry.sizeBytes

    const isFull = sizeBytes >= storeLimits.writeBytesMax || batch.length >= storeLimits.collectBatchBlocks
    if (isFull) {
      yield batch
      batch = []
      sizeBytes = 0
    }
  }

  if (batch.length > 0) yield batch
}

export function packsOf(places: ReadonlyMap<unknown, Packed>): FileName[] {
  const fileIds = new Set(Array.from(places.values(), ({ fileId }) => fileId))
  return Array.from(fileIds, cloneName)
}
