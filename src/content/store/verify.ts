// Verifies stored blocks against their hashes, checks that their files exist, and handles files that the catalog does
// not list. A corrupt block is restored from a user's file if possible; otherwise it counts as missing and can be
// fetched again.
import type { CID } from 'multiformats/cid'
import * as diskAdvice from '../../advice/disks.ts'
import type { Abortable } from '../../base/abort.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import type { BlockReader } from '../../core/ports.ts'
import type { Reporting } from '../../core/progress.ts'
import { formatSize } from '../../core/units.ts'
import { adopt } from './adopt.ts'
import { type BlockFiles, cloneName, type FileName, isClone } from './block-files.ts'
import type { Catalog, Listed } from './catalog.ts'
import { rawCidOf } from './entry.ts'
import { tagOf } from './file-ids.ts'
import { storeLimits } from './limits.ts'

/** A corrupt or unreadable block. Its CID has the raw codec, because the store does not know the original one. */
export interface Problem {
  cid: CID
  problem: string
}

export interface Verified {
  blocks: number
  bytes: number
  problems: Problem[]
}

/** The result for one batch of blocks. `upTo` is the key of its last block, or undefined if none was left. */
export type Examined = Verified & { upTo: Uint8Array | undefined }

interface VerifyDeps {
  catalog: Catalog
  reader: BlockReader
}

const batchBlocks = 256
/** Blocks read at a time. */
const concurrentReads = 4
/** Files checked for existence at a time. */
const concurrentChecks = 16

/** Verifies the blocks that follow the key `after`, up to about `storeLimits.scrubStepBytes` of them. */
export async function examine(
  { catalog, reader }: Omit<VerifyDeps, 'files'>,
  after: Uint8Array | undefined,
  { signal }: Abortable,
): Promise<Examined> {
  const examined: Examined = { blocks: 0, bytes: 0, problems: [], upTo: undefined }
  const check = async (key: Uint8Array) => {
    const cid = rawCidOf(key)
    try {
      // Reading verifies the block, and quarantines it if it is corrupt.
      await reader.get(cid, { signal })
    } catch (error) {
      signal?.throwIfAborted()
      const wasRemovedMeanwhile = codeOf(error) === 'NOT_FOUND' && !catalog.entry(key)
      if (!wasRemovedMeanwhile) examined.problems.push({ cid, problem: sentenceOf(error) })
    }
  }

  const batch = catalog.entries(after, batchBlocks)
  for (let start = 0; start < batch.length; start += concurrentReads) {
    if (examined.bytes >= storeLimits.scrubStepBytes) break
    signal?.throwIfAborted()

    const blocks = batch.slice(start, start + concurrentReads)
    await Promise.all(blocks.map(({ key }) => check(key)))

    examined.blocks += blocks.length
    for (const { entry } of blocks) examined.bytes += entry.sizeBytes
    examined.upTo = blocks.at(-1)!.key
  }

  return examined
}

export interface FilesChecked {
  /** The blocks whose files were found missing. */
  lost: Listed[]
  /** The key of the last block checked; undefined if none was left. */
  upTo: Uint8Array | undefined
}

/** Checks that the files of up to `blocksMost` blocks after the key `after` exist. */
export async function findMissingFiles(
  { catalog, files }: { catalog: Catalog; files: BlockFiles },
  after: Uint8Array | undefined,
  blocksMost: number,
  { signal }: Abortable,
): Promise<Omit<FilesChecked, 'lost'> & { missing: Listed[] }> {
  const batch = catalog.entries(after, blocksMost)
  const missing = await missingAmong({ catalog, files }, batch, { signal })
  return { missing, upTo: batch.at(-1)?.key }
}

/** The blocks whose files are gone or have the wrong size. Blocks on absent disks are not included. */
export async function missingAmong(
  { catalog, files }: { catalog: Catalog; files: BlockFiles },
  batch: readonly Listed[],
  { signal }: Abortable,
): Promise<Listed[]> {
  const missing: Listed[] = []
  for (let start = 0; start < batch.length; start += concurrentChecks) {
    signal?.throwIfAborted()
    const blocks = batch.slice(start, start + concurrentChecks)
    const isThere = await Promise.all(blocks.map((listed) => hasFile(files, listed)))
    missing.push(...blocks.filter(({ entry }, index) => !isThere[index] && !catalog.isAbsent(entry)))
  }
  return missing
}

async function hasFile(files: BlockFiles, { key, entry }: Listed): Promise<boolean> {
  if (entry.kind === 'file') {
    const fileBytes = await files.sizeOf({ key, fileId: entry.fileId })
    return fileBytes === entry.sizeBytes
  }

  if (entry.kind === 'cloned') {
    const cloneBytes = (await files.sizeOf(cloneName(entry.fileId))) ?? 0
    return cloneBytes >= entry.offset + entry.sizeBytes
  }

  return true
}

/** Verifies all blocks. */
export async function verify(deps: VerifyDeps, { signal, onProgress }: Abortable & Reporting): Promise<Verified> {
  const verified: Verified = { blocks: 0, bytes: 0, problems: [] }
  const { inlineBytes, fileBytes, referencedBytes } = deps.catalog.counts
  const total = inlineBytes + fileBytes + referencedBytes
  let after: Uint8Array | undefined

  for (;;) {
    const { blocks, bytes, problems, upTo } = await examine(deps, after, { signal })
    if (!upTo) break
    after = upTo

    verified.blocks += blocks
    verified.bytes += bytes
    verified.problems.push(...problems)
    onProgress?.({ phase: 'verifying', done: verified.bytes, total, unit: 'bytes' })
  }

  const onAbsentDisks = await problemsOfAbsentDisks(deps.catalog)
  verified.problems.push(...onAbsentDisks)
  return verified
}

/** One problem for each unreadable disk that has blocks, reported under the CID of the disk's first block. */
async function problemsOfAbsentDisks(catalog: Catalog): Promise<Problem[]> {
  const unreportedTags = new Set(catalog.absentDisks.values().filter((tag) => catalog.bytesOn(tag) > 0))
  const problems: Problem[] = []
  let after: Uint8Array | undefined

  while (unreportedTags.size > 0) {
    const batch = catalog.entries(after, batchBlocks)
    if (batch.length === 0) break
    after = batch.at(-1)!.key

    for (const { key, entry } of batch) {
      const tag = 'fileId' in entry ? tagOf(entry.fileId) : undefined
      if (tag === undefined || !unreportedTags.has(tag)) continue
      unreportedTags.delete(tag)

      const size = formatSize(catalog.bytesOn(tag))
      const problem = `it is on a disk that is missing or has failed, with ${size} of blocks in all; ${diskAdvice.seeStates}`
      problems.push({ cid: rawCidOf(key), problem })
    }
    await catalog.pause()
  }

  return problems
}

/**
 * Handles files that neither the catalog nor a running writer refers to. They are left by a crash or a failed write, or
 * have reappeared after being missing and may be the only copy. An intact block is listed again, until a collection
 * finds that nothing needs it. Corrupt and redundant files are deleted.
 */
export async function adoptOrphans(
  { catalog, files }: { catalog: Catalog; files: BlockFiles },
  { signal }: Abortable,
  listing: AsyncIterable<FileName[]> = files.list(),
): Promise<void> {
  for await (const names of listing) {
    signal?.throwIfAborted()
    const orphans = names.filter((name) => !files.isUnderway(name) && !isInCatalog(catalog, name))
    for (const name of orphans) {
      const isKept = await adopt(catalog, files, name)
      if (!isKept) await files.remove([name])
    }
  }
}

function isInCatalog(catalog: Catalog, name: FileName): boolean {
  const { key, fileId } = name
  if (isClone(name)) return catalog.clones.has(fileId)

  const entry = catalog.listed(key)
  return entry?.kind === 'file' && entry.fileId === fileId
}
