// Verification: every block is read again and compared with its hash. What rotted is moved aside, so that the block counts
// as missing and can be fetched again.
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import type { Abortable } from '../../base/abort.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { codecs } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { BlockReader } from '../../core/ports.ts'
import type { Reporting } from '../../core/progress.ts'
import { formatSize } from '../../core/units.ts'
import { adopt } from './adopt.ts'
import { type BlockFiles, cloneName, type FileName, isClone } from './block-files.ts'
import type { Catalog, Listed } from './catalog.ts'
import { tagOf } from './file-ids.ts'

/** A block that cannot be read as what it is. The codec of its CID is raw: the store does not know which it had. */
export interface Problem {
  cid: CID
  problem: string
}

export interface Verified {
  blocks: number
  bytes: number
  problems: Problem[]
}

/** A stretch of blocks that was read again; `upTo` is the key of its last one, undefined if there was none left. */
export type Examined = Verified & { upTo: Uint8Array | undefined }

interface VerifyDeps {
  catalog: Catalog
  reader: BlockReader
}

const batchBlocks = 256
/** Blocks read at a time. */
const together = 4
/** Files looked for at a time. */
const lookedForTogether = 16

/** Reads some blocks again, those with the keys that follow `after`: `limits.scrubStepBytes`, and a few more. */
export async function examine(
  { catalog, reader }: Omit<VerifyDeps, 'files'>,
  after: Uint8Array | undefined,
  { signal }: Abortable,
): Promise<Examined> {
  const examined: Examined = { blocks: 0, bytes: 0, problems: [], upTo: undefined }
  const check = async (key: Uint8Array) => {
    const cid = CID.createV1(codecs.raw, Digest.decode(key))
    try {
      // Reading verifies, and moves aside what does not match.
      await reader.get(cid, { signal })
    } catch (error) {
      signal?.throwIfAborted()
      if (codeOf(error) !== 'NOT_FOUND' || catalog.entry(key))
        examined.problems.push({ cid, problem: sentenceOf(error) })
    }
  }
  const batch = catalog.entries(after, batchBlocks)
  for (let at = 0; at < batch.length && examined.bytes < limits.scrubStepBytes; at += together) {
    signal?.throwIfAborted()
    const some = batch.slice(at, at + together)
    await Promise.all(some.map(({ key }) => check(key)))
    examined.blocks += some.length
    for (const { entry } of some) examined.bytes += entry.sizeBytes
    examined.upTo = some.at(-1)!.key
  }
  return examined
}

export interface Looked {
  /** What is not listed any more since then. */
  lost: Listed[]
  /** The key of the last one; undefined if there was none left. */
  upTo: Uint8Array | undefined
}

/** Looks for the files of at most so many blocks, those with the keys that follow `after`. */
export async function lookFor(
  { catalog, files }: { catalog: Catalog; files: BlockFiles },
  after: Uint8Array | undefined,
  blocksMost: number,
  { signal }: Abortable,
): Promise<Omit<Looked, 'lost'> & { missing: Listed[] }> {
  const batch = catalog.entries(after, blocksMost)
  return { missing: await missingAmong({ catalog, files }, batch, { signal }), upTo: batch.at(-1)?.key }
}

/** The blocks whose files are gone, or have another size. */
export async function missingAmong(
  { catalog, files }: { catalog: Catalog; files: BlockFiles },
  batch: readonly Listed[],
  { signal }: Abortable,
): Promise<Listed[]> {
  const missing: Listed[] = []
  for (let at = 0; at < batch.length; at += lookedForTogether) {
    signal?.throwIfAborted()
    const some = batch.slice(at, at + lookedForTogether)
    const isThere = await Promise.all(some.map((listed) => hasFile(files, listed)))
    missing.push(...some.filter(({ entry }, index) => !isThere[index] && !catalog.isAbsent(entry)))
  }
  return missing
}

async function hasFile(files: BlockFiles, { key, entry }: Listed): Promise<boolean> {
  const { kind, sizeBytes } = entry
  if (kind === 'file') return (await files.sizeOf({ key, fileId: entry.fileId })) === sizeBytes
  if (kind === 'cloned') return ((await files.sizeOf(cloneName(entry.fileId))) ?? 0) >= entry.offset + sizeBytes
  return true
}

/** Reads all blocks again. */
export async function verify(deps: VerifyDeps, { signal, onProgress }: Abortable & Reporting): Promise<Verified> {
  const verified: Verified = { blocks: 0, bytes: 0, problems: [] }
  const { inlineBytes, fileBytes, referencedBytes } = deps.catalog.counts
  const total = inlineBytes + fileBytes + referencedBytes
  for (let after: Uint8Array | undefined; ; ) {
    const { blocks, bytes, problems, upTo } = await examine(deps, after, { signal })
    if (!upTo) break
    after = upTo
    verified.blocks += blocks
    verified.bytes += bytes
    verified.problems.push(...problems)
    onProgress?.({ phase: 'verifying', done: verified.bytes, total, unit: 'bytes' })
  }
  verified.problems.push(...(await absentDisks(deps.catalog)))
  return verified
}

/** One problem for each disk that has blocks and cannot be read, with the first of them. */
async function absentDisks(catalog: Catalog): Promise<Problem[]> {
  const tags = new Set(catalog.absentDisks.values().filter((tag) => catalog.bytesOn(tag) > 0))
  const problems: Problem[] = []
  for (let after: Uint8Array | undefined; tags.size > 0; await catalog.pause()) {
    const batch = catalog.entries(after, batchBlocks)
    if (batch.length === 0) break
    after = batch.at(-1)!.key
    for (const { key, entry } of batch) {
      if (!('fileId' in entry) || !tags.delete(tagOf(entry.fileId))) continue
      const size = formatSize(catalog.bytesOn(tagOf(entry.fileId)))
      const problem = `it is on a disk that is missing or has failed, with ${size} of blocks in all; see 'potluck disk ls'`
      problems.push({ cid: CID.createV1(codecs.raw, Digest.decode(key)), problem })
    }
  }
  return problems
}

/**
 * Deals with files that no entry names and no writer is about to: what a crash or a failed write left behind, and what came
 * back after it was missing, perhaps the only copy. The block counts again, until a collection finds that nothing needs it;
 * a file that is not whole, or not needed beside another one, goes.
 */
export async function adoptOrphans(
  { catalog, files }: { catalog: Catalog; files: BlockFiles },
  { signal }: Abortable,
  found: AsyncIterable<FileName[]> = files.list(),
): Promise<void> {
  for await (const names of found) {
    signal?.throwIfAborted()
    for (const name of names.filter((name) => !files.isUnderway(name) && !isNamed(catalog, name)))
      if (!(await adopt(catalog, files, name))) await files.remove([name])
  }
}

function isNamed(catalog: Catalog, name: FileName): boolean {
  const { key, fileId } = name
  if (isClone(name)) return catalog.clones.has(fileId)
  const entry = catalog.listed(key)
  return entry?.kind === 'file' && entry.fileId === fileId
}
