// Streams a directory as an uncompressed ZIP archive; large files, such as photos and videos, are usually compressed
// already. Streaming readers such as Java's ZipInputStream accept a stored entry only if its checksum precedes it.
// Small files are therefore read whole and stored, and larger ones are streamed as deflate at level 0, which marks its
// own end.
import { PassThrough } from 'node:stream'
import { finished } from 'node:stream/promises'
import type { ZipArchiveEntry, ZipArchiveOutputStream } from 'compress-commons'
import type { Abortable } from '../../../base/abort.ts'
import { abandoned } from '../../../base/failures.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { FilesError } from '../errors.ts'
import { fileIoLimits } from '../limits.ts'
import { ArchiveOutput, insideOf } from './archive.ts'
import { type Entry as Listed, listDirectory } from './list.ts'
import { fileOf, readFile } from './read.ts'
import { type Resolved, resolvePath } from './resolve.ts'
import { compactDirectory } from './zip-directory.ts'

const storedBytesMax = 256 * 1024
/** The format has 16 bits for the length of a path. */
const pathBytesMax = 0xffff
/** The size of a central directory header with ZIP64 fields, not counting the path. */
const entryBytes = 74
const methods = { stored: 0, deflated: 8 } as const

/** A memory budget for central directories. A few blocks can describe more nested directories than fit in memory. */
export class ZipMemoryBudget {
  #bytes: number

  constructor(bytes: number) {
    this.#bytes = bytes
  }

  /** Throws ARCHIVES_FULL if the budget is exhausted. */
  take(bytes: number): void {
    if (bytes > this.#bytes)
      throw new FilesError(
        'ARCHIVES_FULL',
        'this directory has too many entries for the memory available for ZIP archives; download its subdirectories separately',
      )
    this.#bytes -= bytes
  }

  giveBack(bytes: number): void {
    this.#bytes += bytes
  }
}

/** Shared by all archives of this process. */
const sharedBudget = new ZipMemoryBudget(fileIoLimits.zipListsBytes)

export interface ZipOptions extends Abortable {
  name: string
  /** The modification time of every entry. */
  atMs: number
  /** The names of the directory's entries to include; default: all. */
  only?: readonly string[] | undefined
  room?: ZipMemoryBudget
}

/**
 * Archives the files and directories below `cid` under `name`. Symbolic links are omitted: they are not portable in
 * ZIP.
 */
export async function* zipOf(
  reader: BlockReader,
  { cid }: Pick<Resolved, 'cid'>,
  { name: top, atMs, only, signal, room = sharedBudget }: ZipOptions,
): AsyncGenerator<Uint8Array> {
  const entries = only
    ? await selected(reader, cid, only, { signal })
    : listDirectory(reader, cid, { recursive: true, signal })
  const { ZipArchiveEntry: Entry, ZipArchiveOutputStream: Zip } = await import('compress-commons')
  // The package's type declarations omit the `zlib` option.
  const zip = new Zip({ zlib: { level: 0, chunkSize: storedBytesMax } } as object)
  compactDirectory(zip)
  const output = new ArchiveOutput()
  const ended = finished(zip.on('data', (chunk: Uint8Array) => output.write(chunk)))
  // Avoid an unhandled rejection: `ended` rejects if the archive is abandoned, and nothing awaits it then.
  ended.catch(abandoned)
  let takenBytes = 0
  try {
    for await (const { name, type, cid: child } of entries) {
      if (type !== 'file' && type !== 'directory') continue
      const path = pathOf(top, name, type)
      const entry = new Entry()
      entry.setName(path)
      entry.setTime(new Date(atMs))
      entry.setUnixMode(type === 'file' ? 0o644 : 0o755)
      const costBytes = entryBytes + Buffer.byteLength(path)
      room.take(costBytes)
      takenBytes += costBytes
      const sizeBytes = type === 'file' ? fileOf(await reader.get(child, { signal })).sizeBytes : 0
      const content = type === 'file' ? readFile(reader, child, { signal }) : []
      if (sizeBytes > storedBytesMax) yield* streamEntry(zip, entry, content, output)
      else await addEntry(zip, entry, Buffer.concat(await Array.fromAsync(content)))
      yield* output.takeAll()
    }
    zip.finish()
    await ended
    yield* output.takeAll()
  } finally {
    room.giveBack(takenBytes)
    zip.destroy()
  }
}

/**
 * Lists the named entries and everything below them. All names are looked up first, so that a missing one fails before
 * the archive begins.
 */
async function selected(
  reader: BlockReader,
  root: Resolved['cid'],
  names: readonly string[],
  { signal }: Abortable,
): Promise<AsyncIterable<Omit<Listed, 'sizeBytes'>>> {
  const tops: Omit<Listed, 'sizeBytes'>[] = []
  for (const name of new Set(names)) {
    const { cid, type } = await resolvePath(reader, { root, path: [name] }, { signal })
    tops.push({ name, cid, type })
  }
  return (async function* () {
    for (const top of tops) {
      yield top
      if (top.type !== 'directory') continue
      for await (const entry of listDirectory(reader, top.cid, { recursive: true, signal }))
        yield { ...entry, name: `${top.name}/${entry.name}` }
    }
  })()
}

/** An entry's path in the archive. Backslashes and a drive's colon become `_`, since readers would interpret them. */
function pathOf(top: string, name: string, type: 'file' | 'directory'): string {
  const root = insideOf(top.replaceAll('/', '_').replace(/^(\w+):/, '$1_')).join('/') || 'files'
  const path = [root, ...insideOf(name)].join('/').replaceAll('\\', '_') + (type === 'directory' ? '/' : '')
  if (Buffer.byteLength(path) > pathBytesMax)
    throw new FilesError('DAG_TOO_LARGE', 'a path in this directory is too long for ZIP')
  return path
}

function addEntry(zip: ZipArchiveOutputStream, entry: ZipArchiveEntry, source: Buffer | PassThrough): Promise<void> {
  entry.setMethod(Buffer.isBuffer(source) ? methods.stored : methods.deflated)
  return new Promise((resolve, reject) => {
    zip.entry(entry, source, (error) => (error ? reject(error) : resolve()))
  })
}

async function* streamEntry(
  zip: ZipArchiveOutputStream,
  entry: ZipArchiveEntry,
  content: AsyncIterable<Uint8Array> | Uint8Array[],
  output: ArchiveOutput,
): AsyncGenerator<Uint8Array> {
  const source = new PassThrough()
  const added = addEntry(zip, entry, source)
  added.catch(() => source.destroy())
  try {
    for await (const chunk of content) {
      await new Promise((resolve) => source.write(chunk, resolve))
      yield* output.takeAll()
    }
  } finally {
    // End the entry even after a failure, to free the deflate stream. The end of a truncated entry is never sent.
    source.end()
    await added
  }
}
