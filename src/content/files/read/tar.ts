// Streams a file or directory as a TAR archive. The DAG is untrusted: a name that would leave the archive's top
// directory is an error, and a file's size comes from its own root block, not from the directory's link.

import type { TarHeader } from 'modern-tar'
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { handledElsewhere } from '../../../base/failures.ts'
import { nameOfBytes } from '../../../base/name-bytes.ts'
import type { Block } from '../../../core/block.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { attributesOf, unixfsOf } from '../unixfs/unixfs.ts'
import { ArchiveOutput, insideOf, requireUtf8 } from './archive.ts'
import { listDirectory } from './list.ts'
import { fileOf, readFile } from './read.ts'
import type { Resolved } from './resolve.ts'

/** The latest modification time that fits: a TAR header has eleven octal digits for the seconds. */
const mtimeMsMax = (8 ** 11 - 1) * 1_000

interface TarEntry extends TarHeader {
  content?: AsyncIterable<Uint8Array>
}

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
  options: TarOptions = {},
): AsyncGenerator<Uint8Array> {
  const { createTarPacker } = await import('modern-tar')
  const { readable, controller } = createTarPacker()
  const output = new ArchiveOutput()
  const collected = collect(readable, output)
  // A packing error can be ignored here, because the packer call that causes it also throws it.
  collected.catch(handledElsewhere)

  for await (const { content, ...header } of entriesOf(reader, root, name, options)) {
    const fullHeader = { mtime: new Date(0), ...header, pax: paxOf(header) }
    const body = controller.add(fullHeader).getWriter()
    for await (const chunk of content ?? []) {
      await body.write(chunk)
      yield* output.takeAll()
    }
    await body.close()

    // Hold back headers until content follows, so that a bad name near the start fails before an HTTP response begins.
    yield* output.takeBatches()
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
  { cid, type }: Resolved,
  topName: string,
  { defaultMtimeMs, ...options }: TarOptions,
): AsyncGenerator<TarEntry> {
  const source = { reader, defaultMtimeMs, options }
  if (type === 'directory') yield await directoryEntry(source, cid, topName)

  const entries =
    type === 'directory' ? listDirectory(reader, cid, { recursive: true, ...options }) : [{ name: '', cid, type }]
  for await (const entry of entries) {
    const name = [topName, ...insideOf(entry.name)].join('/')
    if (entry.type === 'directory') yield await directoryEntry(source, entry.cid, name)
    else yield await fileOrLinkEntry(source, entry.cid, name)
  }
}

interface EntrySource {
  reader: BlockReader
  /** Defined for Kubo's format (see `TarOptions`). */
  defaultMtimeMs: number | undefined
  options: Abortable
}

async function directoryEntry(
  { reader, defaultMtimeMs, options }: EntrySource,
  cid: CID,
  name: string,
): Promise<TarEntry> {
  if (defaultMtimeMs === undefined) return { name: `${name}/`, type: 'directory', size: 0 }

  const block = await reader.get(cid, options)
  return { name, type: 'directory', size: 0, ...headerAttributesOf(block, defaultMtimeMs) }
}

async function fileOrLinkEntry(
  { reader, defaultMtimeMs, options }: EntrySource,
  cid: CID,
  name: string,
): Promise<TarEntry> {
  const block = await reader.get(cid, options)
  const node = unixfsOf(block)
  const attributes = defaultMtimeMs === undefined ? {} : headerAttributesOf(block, defaultMtimeMs)
  if (node.type === 'symlink') {
    const linkname = requireUtf8(nameOfBytes(Buffer.from(node.target)))
    return { name, ...attributes, type: 'symlink', size: 0, linkname }
  }

  const { sizeBytes } = fileOf(block)
  return { name, ...attributes, type: 'file', size: sizeBytes, content: readFile(reader, cid, options) }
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
