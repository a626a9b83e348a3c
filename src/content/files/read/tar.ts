// Streams a file or directory as a TAR archive. The DAG is untrusted: a name that would leave the archive's top
// directory is an error, and a file's size comes from its own root block, not from the directory's link.

import type { TarHeader } from 'modern-tar'
import type { Abortable } from '../../../base/abort.ts'
import { handledElsewhere } from '../../../base/failures.ts'
import { nameOfBytes } from '../../../base/name-bytes.ts'
import type { Block } from '../../../core/block.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { attributesOf, unixfsOf } from '../unixfs/unixfs.ts'
import { ArchiveOutput, insideOf, requireUtf8 } from './archive.ts'
import { type ReadEntry, readEntries } from './list.ts'
import { fileOf, readFile } from './read.ts'
import type { Resolved } from './resolve.ts'

/** The latest modification time that fits: a TAR header has eleven octal digits for the seconds. */
const mtimeMsMax = (8 ** 11 - 1) * 1_000

export interface TarOptions extends Abortable {
  /**
   * The modification time of entries that have none. Setting it selects Kubo's format: stored modes and times are
   * included, and directory names have no trailing slash.
   */
  defaultMtimeMs?: number
}

/** Archives `root` and everything below it under `name`. The same content and options always give the same bytes. */
export async function* tarOf(
  reader: BlockReader,
  root: Resolved,
  name: string,
  { defaultMtimeMs, ...options }: TarOptions = {},
): AsyncGenerator<Uint8Array> {
  const { createTarPacker } = await import('modern-tar')
  const { readable, controller } = createTarPacker()
  const output = new ArchiveOutput()
  const collected = collect(readable, output)
  // A packing error can be ignored here, because the packer call that causes it also throws it.
  collected.catch(handledElsewhere)

  // Output is sent in batches. That also lets a bad name near the start fail before an HTTP response begins.
  for await (const entry of entriesOf(reader, root, options)) {
    const header = headerOf(entry, name, defaultMtimeMs)
    const body = controller.add({ ...header, pax: paxOf(header) }).getWriter()
    for await (const chunk of chunksOf(reader, entry, options)) {
      await body.write(chunk)
      for (const batch of output.takeBatches()) yield batch
    }
    await body.close()

    for (const batch of output.takeBatches()) yield batch
  }

  controller.finalize()
  await collected
  yield* output.takeAll()
}

async function collect(chunks: AsyncIterable<Uint8Array>, output: ArchiveOutput): Promise<void> {
  for await (const chunk of chunks) output.write(chunk)
}

async function* entriesOf(
  reader: BlockReader,
  { block, type }: Resolved,
  options: Abortable,
): AsyncGenerator<ReadEntry> {
  yield { name: '', block, node: unixfsOf(block) }
  if (type === 'directory') yield* readEntries(reader, block, options)
}

/** `defaultMtimeMs` is defined for Kubo's format (see `TarOptions`). Throws NOT_FILE for a node that is not UnixFS. */
function headerOf(
  { name: path, block, node }: ReadEntry,
  topName: string,
  defaultMtimeMs: number | undefined,
): TarHeader {
  const name = [topName, ...insideOf(path)].join('/')
  const isKuboFormat = defaultMtimeMs !== undefined
  const attributes = isKuboFormat ? headerAttributesOf(block, defaultMtimeMs) : { mtime: new Date(0) }

  if (node.type === 'directory' || node.type === 'shard')
    return { name: isKuboFormat ? name : `${name}/`, type: 'directory', size: 0, ...attributes }

  if (node.type === 'symlink') {
    const linkname = requireUtf8(nameOfBytes(Buffer.from(node.target)))
    return { name, type: 'symlink', size: 0, linkname, ...attributes }
  }

  const { sizeBytes } = node.type === 'file' ? node : fileOf(block)
  return { name, type: 'file', size: sizeBytes, ...attributes }
}

function chunksOf(
  reader: BlockReader,
  { block, node }: ReadEntry,
  options: Abortable,
): AsyncIterable<Uint8Array> | Uint8Array[] {
  if (node.type !== 'file' || node.sizeBytes === 0) return []
  return node.links.length === 0 ? [node.data] : readFile(reader, block.cid, options)
}

function headerAttributesOf(block: Block, defaultMtimeMs: number): Partial<TarHeader> {
  const { mode, mtimeMs = defaultMtimeMs } = attributesOf(block)
  const mtime = new Date(Math.min(Math.max(mtimeMs, 0), mtimeMsMax))
  return mode ? { mtime, mode } : { mtime }
}

/** PAX records for long or non-ASCII names. Unlike a plain header, they declare that a name is UTF-8. */
function paxOf({ name, linkname = '' }: TarHeader): Record<string, string> {
  const fitsPlainHeader = /^[\x20-\x7e]{0,100}$/
  const pax: Record<string, string> = {}
  if (!fitsPlainHeader.test(name)) pax.path = name
  if (!fitsPlainHeader.test(linkname)) pax.linkpath = linkname
  return pax
}
