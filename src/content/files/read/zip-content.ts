// Writes the content of one ZIP entry, uncompressed, by one of two methods. Streaming readers such as Java's
// ZipInputStream accept the method "stored" only if the checksum precedes the content, so the file must be read whole
// first. Large files therefore use the method "deflated" at level 0, which can be streamed because it marks its own
// end.
//
// Only a range of the archive may be wanted. `zip.unwantedBytes` is the distance to the start of that range.
import type { ZipArchiveEntry } from 'compress-commons'
import type { Abortable } from '../../../base/abort.ts'
import type { ChecksummedFile } from './zip-checksums.ts'
import type { ZipWriter } from './zip-directory.ts'

/** An uncompressed deflate block has a header, and 16 bits for its length. */
const deflateBlock = { headerBytes: 5, contentBytes: 0xffff }
/** The size of a stored entry's local header, not counting the path. */
const localHeaderBytes = 30
const storedBytesMax = 256 * 1024
export const methods = { stored: 0, deflated: 8 } as const

export function setSizeAndMethod(entry: ZipArchiveEntry, sizeBytes = 0): void {
  const isStored = sizeBytes <= storedBytesMax

  entry.setMethod(isStored ? methods.stored : methods.deflated)
  entry.setSize(sizeBytes)
  entry.setCompressedSize(isStored ? sizeBytes : deflatedSize(sizeBytes))
}

function deflatedSize(sizeBytes: number): number {
  return sizeBytes + deflateBlock.headerBytes * Math.ceil(sizeBytes / deflateBlock.contentBytes)
}

/** Writes a small file, or a directory if there is no `file`. */
export async function storeEntry(
  zip: ZipWriter,
  entry: ZipArchiveEntry,
  file: ChecksummedFile | undefined,
  options: Abortable,
): Promise<void> {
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
export async function* streamEntry(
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
