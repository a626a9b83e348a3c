// Streams a file or directory as a TAR archive. Entries stay inside the archive's top directory whatever the DAG calls them, and
// sizes come from the content, not from the links to it.
import type { TarHeader } from 'modern-tar'
import { toString as bytesToString } from 'uint8arrays/to-string'
import type { Abortable } from '../base/abort.ts'
import type { BlockReader } from '../core/ports.ts'
import { listDirectory } from '../files/read/list.ts'
import { fileOf, readFile } from '../files/read/read.ts'
import type { Resolved } from '../files/read/resolve.ts'
import { unixfsOf } from '../files/unixfs/unixfs.ts'
import { ArchiveOutput, insideOf } from './archive.ts'

interface TarEntry extends TarHeader {
  content?: AsyncIterable<Uint8Array>
}

/** Archives `root` and everything below it under `name`. The same content always gives the same bytes. */
export async function* tarOf(
  reader: BlockReader,
  root: Resolved,
  name: string,
  options: Abortable = {},
): AsyncGenerator<Uint8Array> {
  const { createTarPacker } = await import('modern-tar')
  const { readable, controller } = createTarPacker()
  const output = new ArchiveOutput()
  const collected = collect(readable, output)
  // The call that causes a packing error throws it too.
  collected.catch(() => {})
  for await (const { content, ...header } of entriesOf(reader, root, name, options)) {
    const body = controller.add({ ...header, mtime: new Date(0), pax: paxOf(header) }).getWriter()
    for await (const chunk of content ?? []) {
      await body.write(chunk)
      yield* output.takeAll()
    }
    await body.close()
    // Headers wait for content, so that a bad name near the start still gets an error status.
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
  top: string,
  options: Abortable,
): AsyncGenerator<TarEntry> {
  if (type === 'directory') yield { name: `${top}/`, type, size: 0 }
  const entries =
    type === 'directory' ? listDirectory(reader, cid, { recursive: true, ...options }) : [{ name: '', cid, type }]
  for await (const entry of entries) {
    const name = [top, ...insideOf(entry.name)].join('/')
    if (entry.type === 'directory') {
      yield { name: `${name}/`, type: 'directory', size: 0 }
      continue
    }
    const block = await reader.get(entry.cid, options)
    const node = unixfsOf(block)
    if (node.type === 'symlink') yield { name, type: 'symlink', size: 0, linkname: bytesToString(node.target) }
    else yield { name, type: 'file', size: fileOf(block).sizeBytes, content: readFile(reader, entry.cid, options) }
  }
}

/** A plain header has no declared encoding; only a PAX record tells the reader that a name is UTF-8. */
function paxOf({ name, linkname = '' }: TarHeader): Record<string, string> {
  const plain = /^[\x20-\x7e]{0,100}$/
  return { ...(!plain.test(name) && { path: name }), ...(!plain.test(linkname) && { linkpath: linkname }) }
}
