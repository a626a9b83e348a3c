// Rebuilds a lost catalog (the database that lists the blocks) from the files of large blocks, whose names contain
// their multihashes. Each file is hashed and, if it matches its name, *adopted*: added to the new catalog. Blocks are
// also recovered from files that hold many: *packs* of small blocks on added disks, and *clones*, the copy-on-write
// copies of users' files. Pins and the small blocks that were inside the catalog cannot be recovered; a warning in the
// log says so.
import * as contentAdvice from '../../advice/content.ts'
import { codeOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { Block, codecs, matches } from '../../core/block.ts'
import { counted } from '../../core/units.ts'
import { type BlockFiles, type FileName, isClone, type Place } from './block-files.ts'
import type { Catalog } from './catalog.ts'
import { decodePack } from './disks/packs.ts'
import { rawCidOf } from './entry.ts'
import { isPack } from './file-ids.ts'
import { storeLimits } from './limits.ts'

export interface StorePlace {
  directory: string
  /** True if the store has been used before, so that a missing catalog means that it was lost. */
  wasUsed?: boolean
}

/**
 * Adds the intact blocks of all files to the catalog, and marks it as recovered if there were any. `isLost` marks it
 * even if there were none: the caller knows that the catalog was lost.
 */
export async function adoptFiles(
  { catalog, files, log }: { catalog: Catalog; files: BlockFiles; log: Log },
  { isLost }: { isLost: boolean },
): Promise<void> {
  // `isRecovered` protects the adopted blocks from automatic garbage collection. It is stored with the first of them,
  // so that a crash cannot leave any unprotected.
  const wasRecovered = catalog.isRecovered
  catalog.isRecovered = true

  let hasKeptFiles = false
  for await (const names of files.list()) {
    for (const name of names) {
      const isAdopted = await adopt(catalog, files, name)
      if (isAdopted) hasKeptFiles = true
    }
  }

  if (!hasKeptFiles && !isLost) {
    catalog.isRecovered = wasRecovered
    return
  }

  // An empty change stores `isRecovered`, even if no block was adopted.
  await catalog.change(() => {})
  log.warn(
    `the catalog was empty: ${counted(catalog.counts.blocks, 'block was', 'blocks were')} recovered from the block files; pins and small blocks are lost, so ${contentAdvice.addBeforeCollecting}`,
  )
}

/**
 * Adds a file's intact blocks to the catalog, except those that already have an entry. Returns false if it added none,
 * in which case the file may be deleted. Returns true for an unreadable file, so that it is kept: the disk may be able
 * to read it later.
 */
export async function adopt(catalog: Catalog, files: BlockFiles, name: FileName): Promise<boolean> {
  if (isPack(name.fileId)) return await adoptPack(catalog, files, name)
  if (isClone(name)) return await adoptClone(catalog, files, name)

  const { key, fileId } = name
  const bytes = await tryRead(files, name)
  if (bytes === 'unreadable') return true
  if (!bytes || !isIntact(key, bytes) || catalog.entry(key)) return false

  // Sync the file before the catalog refers to it: the process that wrote it may have been killed before syncing.
  await files.syncShards([name])
  const { generation } = catalog
  await catalog.change(() =>
    catalog.set(key, { kind: 'file', fileId, sizeBytes: bytes.byteLength, generation, since: 0 }),
  )
  return true
}

async function adoptPack(catalog: Catalog, files: BlockFiles, name: FileName): Promise<boolean> {
  const { fileId } = name
  const pack = await tryRead(files, name)
  if (pack === 'unreadable') return true

  const packedBlocks = pack ? decodePack(pack) : []
  const newBlocks = packedBlocks.filter(({ key, bytes }) => !catalog.entry(key) && isIntact(key, bytes))
  if (newBlocks.length === 0) return false

  await files.syncShards([name])
  const { generation } = catalog
  await catalog.change(() => {
    for (const { key, offset, sizeBytes } of newBlocks)
      catalog.set(key, { kind: 'cloned', fileId, offset, sizeBytes, generation, since: 0 })
    // The pack also holds blocks that were not adopted. Flag it, so that `tidyClones` reclaims their space.
    if (newBlocks.length < packedBlocks.length) catalog.clones.note({ fileId, isUnneeded: true, isLost: false })
  })
  return true
}

/** A clone does not record its block boundaries, so it is split at the default chunk size of `add`. */
async function adoptClone(catalog: Catalog, files: BlockFiles, name: FileName): Promise<boolean> {
  const { fileId } = name
  const newBlocks: { key: Uint8Array; offset: number; sizeBytes: number }[] = []
  const cloneBytes = (await files.sizeOf(name)) ?? 0
  // Stays true only if every read fails.
  let isUnreadable = cloneBytes > 0

  for (let offset = 0; offset < cloneBytes; offset += storeLimits.clonedBlockBytes) {
    const bytes = await tryRead(files, name, { offset, sizeBytes: storeLimits.clonedBlockBytes })
    if (bytes === 'unreadable') continue
    isUnreadable = false
    if (!bytes?.byteLength) break

    const key = Block.of(codecs.raw, bytes).cid.multihash.bytes
    if (!catalog.entry(key)) newBlocks.push({ key, offset, sizeBytes: bytes.byteLength })
  }

  const { generation } = catalog
  if (newBlocks.length === 0) return isUnreadable

  await catalog.change(() => {
    for (const { key, ...place } of newBlocks)
      catalog.set(key, { kind: 'cloned', fileId, ...place, generation, since: 0 })
  })
  return true
}

/** Returns 'unreadable' for an I/O error, so that a bad sector does not stop the recovery of other blocks. */
async function tryRead(
  files: BlockFiles,
  name: FileName,
  place?: Place,
): Promise<Uint8Array | undefined | 'unreadable'> {
  try {
    return await files.read(name, place)
  } catch (error) {
    if (codeOf(error) !== 'EIO') throw error
    return 'unreadable'
  }
}

function isIntact(key: Uint8Array, bytes: Uint8Array): boolean {
  try {
    return matches(rawCidOf(key), bytes)
  } catch {
    return false
  }
}
