// Stores the raw leaves of content that `get` has written, from the written files, so that a pin need not fetch them
// again. Each leaf is compared with its hash, so nothing else in those files enters the store. A leaf that a file lacks
// is left out, for the pin's fetch to find.
import { join } from 'node:path'
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { Block, codecs } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockReader, BlockStore, BlockWriter } from '../../../core/ports.ts'
import type { Reporting } from '../../../core/progress.ts'
import { contentOf, listDirectory } from '../read/list.ts'
import { type Leaf, leavesOf } from '../read/read.ts'
import { closeFile, describe, openToRead, readAt, realPath } from '../system/disk.ts'
import { unixfsOf } from '../unixfs/unixfs.ts'
import { isWithin } from './names.ts'

interface StoreWrittenDeps {
  reader: BlockReader
  store: Pick<BlockStore, 'has' | 'isReference'>
  writer: BlockWriter
}

interface StoreWrittenOptions extends Abortable, Reporting {
  /** Stores references to the files instead of their bytes. */
  reference?: boolean | undefined
}

interface WrittenEntry {
  cid: CID
  path: string
  sizeBytes: number
}

/** Returns how many of the content's bytes were read from the files. Does not flush the writer. */
export async function storeWritten(
  deps: StoreWrittenDeps,
  written: WrittenEntry,
  options: StoreWrittenOptions,
): Promise<number> {
  const total = written.sizeBytes
  let done = 0
  let readBytes = 0

  for await (const file of filesOf(deps.reader, written, options)) {
    readBytes += await storeFile(deps, file, options)
    done += file.sizeBytes
    options.onProgress?.({ phase: 'verifying', done: Math.min(done, total), total, unit: 'bytes', note: file.path })
  }

  return readBytes
}

async function* filesOf(
  reader: BlockReader,
  written: WrittenEntry,
  { signal }: Abortable,
): AsyncGenerator<WrittenEntry> {
  const { type } = contentOf(unixfsOf(await reader.get(written.cid, { signal })))
  if (type !== 'file' && type !== 'directory') return

  const top = await realPath(written.path)
  if (type === 'file') return yield { ...written, path: top }

  for await (const { cid, name, type, sizeBytes = 0 } of listDirectory(reader, written.cid, {
    recursive: true,
    signal,
  })) {
    // An update has checked only the names that it wrote.
    const path = join(top, name)
    if (type === 'file' && isWithin(path, top)) yield { cid, path, sizeBytes }
  }
}

async function storeFile(
  { reader, store, writer }: StoreWrittenDeps,
  { cid, path, sizeBytes }: WrittenEntry,
  { reference, signal }: StoreWrittenOptions,
): Promise<number> {
  const isWanted = (leaf: Pick<Leaf, 'cid' | 'length'>): boolean => {
    const isCopied = store.has(leaf.cid) && !store.isReference?.(leaf.cid)
    return leaf.cid.code === codecs.raw && leaf.length <= limits.blockBytesMax && !isCopied
  }

  const isOneLeaf = cid.code === codecs.raw
  const wholeFile = { cid, offset: 0, length: sizeBytes }
  if (isOneLeaf && !isWanted(wholeFile)) return 0

  const stats = await describe(path)
  if (!stats?.isFile()) return 0

  let readBytes = 0
  const descriptor = await openToRead(path)
  try {
    for await (const leaf of isOneLeaf ? [wholeFile] : leavesOf(reader, cid, { skipRaw: true, signal })) {
      signal?.throwIfAborted()
      const { offset, length } = leaf
      const bytes = isWanted(leaf) ? await readAt(descriptor, path, offset, length) : undefined
      const block = bytes && Block.matching(leaf.cid, bytes)
      if (!block) continue

      if (reference) await writer.putReference(block, { path, offset, length, mtimeMs: stats.mtimeMs }, { signal })
      else await writer.put(block, { signal })
      readBytes += length
    }
  } finally {
    await closeFile(descriptor, path)
  }

  return readBytes
}
