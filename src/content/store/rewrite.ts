// Writes a new copy of blocks that the catalog lists: when they are repaired, when a file that holds many blocks (a
// clone or pack) is compacted, and when their disk is removed. The new copy is durable before one transaction replaces
// the old entry, so a crash leaves one of the two copies listed, and at worst the other as an orphaned file.
import { eachOf } from '../../base/parallel.ts'
import { limits } from '../../core/limits.ts'
import type { BlockReader, LinksOf } from '../../core/ports.ts'
import { cloneName, type FileName } from './block-files.ts'
import type { Catalog, Listed } from './catalog.ts'
import { looksLikeNode } from './disks/packs.ts'
import type { Packed, SpreadFiles } from './disks/spread-files.ts'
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
  own: Map<Copy, FileName>
  packed: Map<Copy, Packed>
}

/**
 * Returns the blocks that were replaced, whose old files the caller must delete. A block is skipped if its entry was
 * changed or removed meanwhile.
 */
export async function rewrite({ catalog, files }: RewriteDeps, copies: readonly Copy[]): Promise<Listed[]> {
  const written: Written = { own: new Map(), packed: new Map() }
  const { own, packed } = written
  const content = copies.filter(({ isNode }) => !isNode)
  const isSmall = ({ bytes }: Copy): boolean => bytes.byteLength <= limits.inlineBytesMax
  const large = content.filter((copy) => !isSmall(copy))
  let replaced: Copy[] = []

  try {
    for (const copy of large) {
      const fileId = await files.write(copy.key, copy.bytes)
      own.set(copy, { key: copy.key, fileId })
    }
    await files.pack(content.filter(isSmall), packed)
    await files.syncShards([...own.values(), ...packsOf(packed)])

    replaced = await catalog.change(() => copies.filter((copy) => replaceEntry(catalog, copy, written)))
    return replaced
  } finally {
    const kept = new Set(replaced)
    const unneeded = [...own].filter(([copy]) => !kept.has(copy)).map(([, name]) => name)
    const emptyPacks = packsOf(packed).filter(({ fileId }) => !catalog.clones.has(fileId))
    await files.removeUnused([...unneeded, ...emptyPacks])
    files.settle([...own.values(), ...packsOf(packed)])
  }
}

/** Within a transaction: lists the new copy of a block. Returns false if the old one is no longer listed. */
function replaceEntry(catalog: Catalog, copy: Copy, { own, packed }: Written): boolean {
  const { key, entry, bytes } = copy
  const old = catalog.entry(key)
  const place = packed.get(copy)
  const file = own.get(copy)

  if (!old || !isSameCopy(old, entry)) {
    if (place) catalog.clones.note({ fileId: place.fileId, isUnneeded: true, isLost: false })
    return false
  }

  const life = { sizeBytes: bytes.byteLength, generation: old.generation, since: old.since, held: old.held }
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
  const read = new Map<Listed, Copy>()
  await eachOf(blocks, storeLimits.fileWritesMax, async (listed) => {
    try {
      const block = await deps.reader.get(rawCidOf(listed.key))
      const isNode = deps.files.isSpread && listed.entry.kind === 'file' && looksLikeNode(block, deps.linksOf)
      read.set(listed, { ...listed, bytes: block.bytes, isNode })
    } catch (error) {
      if (!isUnreadable(error)) throw error
    }
  })

  const copies = blocks.map((listed) => read.get(listed)).filter((copy) => copy !== undefined)
  return await rewrite(deps, copies)
}

/** Splits blocks into batches for one transaction each, limited in size and in number of blocks. */
export function* inBatches(all: readonly Listed[]): Generator<Listed[]> {
  let batch: Listed[] = []
  let sizeBytes = 0

  for (const listed of all) {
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
