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
  const log = parseHeader(header)
  if (!log) return undefined

  const commits = new Commits()
  let sum = log.sum
  for await (const { frame, offset } of framesOf(wal, frameHeaderBytes + log.pageBytes)) {
    sum = checksumAfter(frame, sum, log)
    if (!isValidFrame(frame, sum, log)) break
    commits.add(frame, offset)
  }

  const { pages, offsets } = commits
  return pages === 0 ? undefined : { pageBytes: log.pageBytes, pages, offsets }
}

interface WalHeader {
  isLittleEndian: boolean
  pageBytes: number
  /** The salt changes whenever SQLite starts the log again from its beginning. */
  salt: bigint
  sum: Checksum
}

/** Undefined if the header is incomplete or invalid. */
function parseHeader(header: Uint8Array): WalHeader | undefined {
  if (header.byteLength < walHeaderBytes || !isWalHeader(header)) return undefined

  const view = viewOf(header)
  const isLittleEndian = view.getUint32(headerField.magic) === walMagic
  const pageBytes = view.getUint32(headerField.pageBytes)
  const isPageSize = pageBytes >= 512 && pageBytes <= 65_536 && Number.isInteger(Math.log2(pageBytes))
  const sum = checksum([0, 0], header.subarray(0, headerField.checksum), isLittleEndian)
  if (!isPageSize || !hasChecksumAt(view, headerField.checksum, sum)) return undefined

  return { isLittleEndian, pageBytes, salt: view.getBigUint64(headerField.salt), sum }
}

/** The checksum runs on through the log. It covers each frame's fields before the salt, and its page. */
function checksumAfter(frame: Uint8Array, before: Checksum, { isLittleEndian }: WalHeader): Checksum {
  const withFields = checksum(before, frame.subarray(0, frameField.salt), isLittleEndian)
  return checksum(withFields, frame.subarray(frameHeaderBytes), isLittleEndian)
}

/** False for a torn frame, and for one that is left from an earlier use of the log and so has another salt. */
function isValidFrame(frame: Uint8Array, sum: Checksum, { salt }: WalHeader): boolean {
  const view = viewOf(frame)
  return view.getBigUint64(frameField.salt) === salt && hasChecksumAt(view, frameField.checksum, sum)
}

/** Collects the pages of frames. They count only once a later frame has committed their transaction. */
class Commits {
  /** The size of the database after the last commit; 0 if there was none. */
  pages = 0
  readonly offsets = new Map<number, number>()
  readonly #uncommitted = new Map<number, number>()

  add(frame: Uint8Array, frameOffset: number): void {
    const view = viewOf(frame)
    this.#uncommitted.set(view.getUint32(frameField.page), frameOffset + frameHeaderBytes)

    // Only the last frame of a transaction has the size of the database.
    const pagesAfterCommit = view.getUint32(frameField.pagesAfterCommit)
    if (pagesAfterCommit === 0) return

    this.pages = pagesAfterCommit
    for (const [page, offset] of this.#uncommitted) this.offsets.set(page, offset)
    this.#uncommitted.clear()
  }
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
