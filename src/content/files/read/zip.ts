// Streams a directory as an uncompressed ZIP archive; large files, such as photos and videos, are usually compressed
// already. Streaming readers such as Java's ZipInputStream accept a stored entry only if its checksum precedes it.
// Small files are therefore read whole and stored, and larger ones are streamed as deflate at level 0, which marks its
// own end. The layout depends only on names and sizes, so any range of an archive can be produced again.
import type { ZipArchiveEntry } from 'compress-commons'
import type { Abortable } from '../../../base/abort.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { FilesError } from '../errors.ts'
import { fileIoLimits } from '../limits.ts'
import { insideOf as segmentsOf } from './archive.ts'
import { type Entry as Listed, listDirectory } from './list.ts'
import { fileOf } from './read.ts'
import { type Resolved, resolvePath } from './resolve.ts'
import { ChecksummedFile } from './zip-checksums.ts'
import { ZipWriter } from './zip-directory.ts'

/** Raise this with any change to the bytes of an archive, or a download could be continued with another layout. */
export const zipLayout = 1

/** An uncompressed deflate block has a header, and 16 bits for its length. */
const deflateBlock = { headerBytes: 5, contentBytes: 0xffff }
/** The size of a stored entry's local header, not counting the path. */
const localHeaderBytes = 30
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
  /** Default: the budget that all archives of this process share. */
  room?: ZipMemoryBudget
  /** The part of the archive to produce; default: all. */
  range?: { offset: number; length: number }
}

/**
 * Archives the files and directories below `cid` under `name`. Symbolic links are omitted: they are not portable in
 * ZIP.
 */
export async function* zipOf(
  reader: BlockReader,
  { cid }: Pick<Resolved, 'cid'>,
  options: ZipOptions,
): AsyncGenerator<Uint8Array> {
  const { range, signal } = options
  const zip = await writerFor(range ?? { offset: 0, length: Infinity })
  using reservation = reservationIn(options.room)

  for await (const listed of entriesOf(reader, cid, options, reservation.take)) {
    const { entry } = listed
    if (listed.type === 'file') {
      // A range relies on the sizes that directories state, as `zipSize` does. A whole archive tolerates wrong ones.
      const sizeBytes = range ? listed.sizeBytes : await trueSizeOf(reader, listed, { signal })
      const file = new ChecksummedFile(reader, listed.cid, sizeBytes ?? 0)
      setSize(entry, sizeBytes)

      if (entry.getMethod() === methods.deflated) yield* streamEntry(zip, entry, file, { signal })
      else await storeEntry(zip, entry, file, { signal })
    } else {
      setSize(entry, listed.sizeBytes)
      await storeEntry(zip, entry, undefined, { signal })
    }

    yield* zip.output.takeAll()
    if (zip.isPastRange) return
  }

  zip.finish()
  yield* zip.output.takeAll()
}

/** The size of a file according to its own root block. */
async function trueSizeOf(reader: BlockReader, { cid }: Listed, options: Abortable): Promise<number> {
  const root = await reader.get(cid, options)
  return fileOf(root).sizeBytes
}

/** The length of the archive that `zipOf` produces. It lists the tree, and reads no content. */
export async function zipSize(
  reader: BlockReader,
  { cid }: Pick<Resolved, 'cid'>,
  options: ZipOptions,
): Promise<number> {
  // A writer with an empty range outputs nothing, and only counts the bytes.
  const zip = await writerFor({ offset: 0, length: 0 })
  using reservation = reservationIn(options.room)

  for await (const { entry, sizeBytes } of entriesOf(reader, cid, options, reservation.take)) {
    setSize(entry, sizeBytes)
    zip.beginEntry(entry)
    zip.skip(entry.getCompressedSize())
    zip.endEntry(entry)
  }

  zip.finish()
  return zip.offset
}

async function writerFor({ offset, length }: NonNullable<ZipOptions['range']>): Promise<ZipWriter> {
  const { ZipArchiveOutputStream } = await import('compress-commons')
  return new ZipWriter(new ZipArchiveOutputStream(), { from: offset, to: offset + length })
}

/** One archive's share of the budget. */
function reservationIn(budget = sharedBudget): Disposable & { take(bytes: number): void } {
  let takenBytes = 0

  return {
    take(bytes) {
      budget.take(bytes)
      takenBytes += bytes
    },
    [Symbol.dispose]: () => budget.giveBack(takenBytes),
  }
}

async function* entriesOf(
  reader: BlockReader,
  cid: Resolved['cid'],
  { name: top, atMs, only, signal }: ZipOptions,
  reserve: (bytes: number) => void,
): AsyncGenerator<Listed & { entry: ZipArchiveEntry }> {
  const listing = only
    ? await listSelected(reader, cid, only, { signal })
    : listDirectory(reader, cid, { recursive: true, signal })
  const { ZipArchiveEntry: Entry } = await import('compress-commons')

  for await (const listed of listing) {
    const { name, type } = listed
    if (type !== 'file' && type !== 'directory') continue

    const path = pathOf(top, name, type)
    reserve(entryBytes + Buffer.byteLength(path))

    const entry = new Entry()
    entry.setName(path)
    entry.setTime(new Date(atMs))
    entry.setUnixMode(type === 'file' ? 0o644 : 0o755)
    yield { ...listed, entry }
  }
}

/**
 * Lists the named entries and everything below them. All names are looked up first, so that a missing one fails before
 * the archive begins.
 */
async function listSelected(
  reader: BlockReader,
  root: Resolved['cid'],
  names: readonly string[],
  { signal }: Abortable,
): Promise<AsyncIterable<Listed>> {
  const tops: Listed[] = []
  for (const name of new Set(names)) {
    const { cid, type, sizeBytes } = await resolvePath(reader, { root, path: [name] }, { signal })
    tops.push({ name, cid, type, sizeBytes })
  }
  return withContents(reader, tops, { signal })
}

/** Yields each entry, followed by everything below it. */
async function* withContents(reader: BlockReader, tops: Listed[], { signal }: Abortable): AsyncGenerator<Listed> {
  for (const top of tops) {
    yield top
    if (top.type !== 'directory') continue

    for await (const entry of listDirectory(reader, top.cid, { recursive: true, signal })) {
      yield { ...entry, name: `${top.name}/${entry.name}` }
    }
  }
}

/** An entry's path in the archive. Backslashes and a drive's colon become `_`, since readers would interpret them. */
function pathOf(top: string, name: string, type: 'file' | 'directory'): string {
  const safeTop = top.replaceAll('/', '_').replace(/^(\w+):/, '$1_')
  const root = segmentsOf(safeTop).join('/') || 'files'
  const slashedPath = [root, ...segmentsOf(name)].join('/').replaceAll('\\', '_')
  const path = type === 'directory' ? `${slashedPath}/` : slashedPath

  if (Buffer.byteLength(path) > pathBytesMax)
    throw new FilesError('DAG_TOO_LARGE', 'a path in this directory is too long for ZIP')
  return path
}

function setSize(entry: ZipArchiveEntry, sizeBytes = 0): void {
  const isStored = sizeBytes <= storedBytesMax

  entry.setMethod(isStored ? methods.stored : methods.deflated)
  entry.setSize(sizeBytes)
  entry.setCompressedSize(isStored ? sizeBytes : deflatedSize(sizeBytes))
}

function deflatedSize(sizeBytes: number): number {
  return sizeBytes + deflateBlock.headerBytes * Math.ceil(sizeBytes / deflateBlock.contentBytes)
}

/** Writes a small file, or a directory if there is no `file`. */
async function storeEntry(
  zip: ZipWriter,
  entry: ZipArchiveEntry,
  file: ChecksummedFile | undefined,
  options: Abortable,
): Promise<void> {
  // `zip.unwantedBytes` is the distance to the start of the requested range.
  const totalBytes = localHeaderBytes + Buffer.byteLength(entry.getName()!) + entry.getSize()
  const isBeforeRange = zip.unwantedBytes >= totalBytes
  const skippedBytes = isBeforeRange ? entry.getSize() : 0

  // Call `read` even if all content is skipped: it computes `file.crc`, which the central directory needs.
  const chunks = await Array.fromAsync(file?.read(skippedBytes, options) ?? [])
  entry.setCrc(file?.crc ?? 0)

  zip.beginEntry(entry)
  zip.skip(skippedBytes)
  for (const chunk of chunks) zip.write(chunk)
  zip.endEntry(entry)
}

/** Writes a large file as deflate blocks of a fixed size. zlib would choose sizes that cannot be predicted. */
async function* streamEntry(
  zip: ZipWriter,
  entry: ZipArchiveEntry,
  file: ChecksummedFile,
  options: Abortable,
): AsyncGenerator<Uint8Array> {
  const { headerBytes, contentBytes } = deflateBlock
  zip.beginEntry(entry)

  // Skip the deflate blocks that lie wholly before the range. `offset` counts bytes of the file's content.
  const blocksBeforeRange = Math.floor(zip.unwantedBytes / (headerBytes + contentBytes))
  let offset = Math.min(entry.getSize(), blocksBeforeRange * contentBytes)
  zip.skip(deflatedSize(offset))

  for await (const chunk of file.read(offset, options)) {
    writeDeflated(zip, chunk, { offset, fileBytes: entry.getSize() })
    offset += chunk.byteLength

    yield* zip.output.takeAll()
    if (zip.isPastRange) return
  }

  entry.setCrc(file.crc)
  zip.endEntry(entry)
}

/** Writes the chunk at `offset` of a file, with a header wherever a deflate block begins. */
function writeDeflated(
  zip: ZipWriter,
  chunk: Uint8Array,
  { offset, fileBytes }: { offset: number; fileBytes: number },
): void {
  let writtenBytes = 0
  while (writtenBytes < chunk.byteLength) {
    const offsetInFile = offset + writtenBytes
    const offsetInBlock = offsetInFile % deflateBlock.contentBytes
    if (offsetInBlock === 0) zip.write(blockHeader(fileBytes - offsetInFile))

    const roomBytes = deflateBlock.contentBytes - offsetInBlock
    const part = chunk.subarray(writtenBytes, writtenBytes + roomBytes)
    zip.write(part)
    writtenBytes += part.byteLength
  }
}

/** Whether the block is the last, its length, and the complement of that length (RFC 1951, section 3.2.4). */
function blockHeader(remainingBytes: number): Uint8Array {
  const length = Math.min(remainingBytes, deflateBlock.contentBytes)
  const isLast = length === remainingBytes
  // Both numbers have two bytes, the lower one first. The array keeps only the lowest eight bits of each element.
  return Uint8Array.of(isLast ? 1 : 0, length, length >> 8, ~length, ~length >> 8)
}
