// Reads a SQLite database together with its write-ahead log, and yields the file that a checkpoint would produce. It
// takes no lock and writes nothing. After its header, the log consists of frames, each with a header and one page.
// The format is described in https://www.sqlite.org/fileformat2.html#walformat.
import type { OpenFile } from '../fs/user-files.ts'

export const walHeaderBytes = 32
const frameHeaderBytes = 24
/** Frames are read in pieces of about this size. */
const pieceBytes = 1024 * 1024

/** The offsets of the fields in the log's header, and in the header of each frame. */
const headerField = { magic: 0, pageBytes: 8, salt: 16, checksum: 24 } as const
const frameField = { page: 0, pagesAfterCommit: 4, salt: 8, checksum: 16 } as const

/** The lowest bit of a log's magic number varies: it gives the byte order of the checksums. */
const walMagic = 0x377f0682

/** The committed part of a log. */
export interface WalIndex {
  pageBytes: number
  /** The size of the database after the last commit. */
  pages: number
  /** Where the latest content of a page is in the log, by page number from 1. */
  offsets: ReadonlyMap<number, number>
}

type Checksum = readonly [number, number]

export function isWalHeader(header: Uint8Array): boolean {
  if (header.byteLength < 4) return false

  const magic = viewOf(header).getUint32(headerField.magic)
  return magic === walMagic || magic === walMagic + 1
}

/** Indexes a log's committed pages up to the first stale or torn frame, as SQLite does. Undefined without a commit. */
export async function indexWal(wal: Pick<OpenFile, 'read'>, header: Uint8Array): Promise<WalIndex | undefined> {
  if (header.byteLength < walHeaderBytes || !isWalHeader(header)) return undefined

  const head = viewOf(header)
  const isLittleEndian = head.getUint32(headerField.magic) === walMagic
  const pageBytes = head.getUint32(headerField.pageBytes)
  const isPageSize = pageBytes >= 512 && pageBytes <= 65_536 && Number.isInteger(Math.log2(pageBytes))
  let sum = checksum([0, 0], header.subarray(0, headerField.checksum), isLittleEndian)
  if (!isPageSize || !hasChecksumAt(head, headerField.checksum, sum)) return undefined

  const offsets = new Map<number, number>()
  const uncommitted = new Map<number, number>()
  let pages = 0
  for await (const { frame, offset } of framesOf(wal, frameHeaderBytes + pageBytes)) {
    const view = viewOf(frame)
    // The checksum runs on through the log. It covers each frame's fields before the salt, and its page.
    sum = checksum(sum, frame.subarray(0, frameField.salt), isLittleEndian)
    sum = checksum(sum, frame.subarray(frameHeaderBytes), isLittleEndian)
    // A frame with another salt is left from an earlier use of the log.
    const isStale = view.getBigUint64(frameField.salt) !== head.getBigUint64(headerField.salt)
    if (isStale || !hasChecksumAt(view, frameField.checksum, sum)) break

    uncommitted.set(view.getUint32(frameField.page), offset + frameHeaderBytes)

    // Only the last frame of a transaction has the size of the database.
    const pagesAfterCommit = view.getUint32(frameField.pagesAfterCommit)
    if (pagesAfterCommit === 0) continue

    pages = pagesAfterCommit
    for (const [page, at] of uncommitted) offsets.set(page, at)
    uncommitted.clear()
  }

  return pages === 0 ? undefined : { pageBytes, pages, offsets }
}

/**
 * Yields the database with its log applied. `chunkBytes` must be a multiple of the page size. The caller must check
 * afterwards that no checkpoint ran meanwhile.
 */
export async function* checkpointed(
  { database, wal }: { database: OpenFile; wal: OpenFile },
  { pageBytes, pages, offsets }: WalIndex,
  chunkBytes: number,
): AsyncGenerator<Uint8Array> {
  const sizeBytes = pages * pageBytes
  for (let start = 0; start < sizeBytes; start += chunkBytes) {
    const chunk = new Uint8Array(Math.min(chunkBytes, sizeBytes - start))
    chunk.set(await database.read(start, chunk.byteLength))

    for (let at = 0; at < chunk.byteLength; at += pageBytes) {
      const page = (start + at) / pageBytes + 1
      const offset = offsets.get(page)
      if (offset !== undefined) chunk.set(await wal.read(offset, pageBytes), at)
    }

    yield chunk
  }
}

async function* framesOf(
  wal: Pick<OpenFile, 'read'>,
  frameBytes: number,
): AsyncGenerator<{ frame: Uint8Array; offset: number }> {
  const length = Math.ceil(pieceBytes / frameBytes) * frameBytes
  for (let start = walHeaderBytes; ; start += length) {
    const piece = await wal.read(start, length)
    for (let at = 0; at + frameBytes <= piece.byteLength; at += frameBytes)
      yield { frame: piece.subarray(at, at + frameBytes), offset: start + at }
    if (piece.byteLength < length) return
  }
}

function checksum([first, second]: Checksum, bytes: Uint8Array, isLittleEndian: boolean): Checksum {
  const view = viewOf(bytes)
  for (let at = 0; at < bytes.byteLength; at += 8) {
    first = (first + second + view.getInt32(at, isLittleEndian)) | 0
    second = (second + first + view.getInt32(at + 4, isLittleEndian)) | 0
  }
  return [first, second]
}

function hasChecksumAt(view: DataView, offset: number, [first, second]: Checksum): boolean {
  return view.getInt32(offset) === first && view.getInt32(offset + 4) === second
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}
