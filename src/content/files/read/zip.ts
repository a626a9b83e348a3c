// Streams a directory as an uncompressed ZIP archive; large files, such as photos and videos, are usually compressed
// already. The layout depends only on names and sizes, so any range of an archive can be produced again.
import type { Abortable } from '../../../base/abort.ts'
import type { BlockReader } from '../../../core/ports.ts'
import type { Entry as Listed } from './list.ts'
import { fileOf } from './read.ts'
import type { Resolved } from './resolve.ts'
import { reservationIn, type ZipMemoryBudget } from './zip-budget.ts'
import { ChecksummedFile } from './zip-checksums.ts'
import { methods, setSizeAndMethod, storeEntry, streamEntry } from './zip-content.ts'
import { ZipWriter } from './zip-directory.ts'
import { type EntryOptions, entriesOf } from './zip-entries.ts'

/** Raise this with any change to the bytes of an archive, or a download could be continued with another layout. */
export const zipLayout = 2

export interface ZipOptions extends EntryOptions {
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
      // A range must match `zipSize`, which trusts the sizes that directories state. A whole archive uses the real
      // ones.
      const sizeBytes = range ? listed.sizeBytes : await trueSizeOf(reader, listed, { signal })
      const file = new ChecksummedFile(reader, listed.cid, sizeBytes ?? 0)
      setSizeAndMethod(entry, sizeBytes)

      if (entry.getMethod() === methods.deflated) yield* streamEntry(zip, entry, file, { signal })
      else await storeEntry(zip, entry, file, { signal })
    } else {
      setSizeAndMethod(entry, listed.sizeBytes)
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
    setSizeAndMethod(entry, sizeBytes)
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
