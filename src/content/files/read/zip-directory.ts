// Serializes the records of a ZIP archive, without the files' content, and keeps the central directory in serialized
// form. compress-commons would retain about 400 bytes of objects per entry and serialize them all in one blocking call.
// Only this file uses private members of that package, which is why its version is pinned.
import type { ZipArchiveEntry, ZipArchiveOutputStream } from 'compress-commons'
import { ArchiveOutput } from './archive.ts'

interface Sink {
  write(chunk: Uint8Array | string): void
}

interface Internals extends Sink {
  offset: number
  _entries: { length: number; push(entry: ZipArchiveEntry): void; forEach(): void }
  _normalizeEntry(entry: ZipArchiveEntry): void
  _writeLocalFileHeader(entry: ZipArchiveEntry): void
  _writeCentralFileHeader(this: Sink, entry: ZipArchiveEntry): void
  _afterAppend(entry: ZipArchiveEntry): void
  _finish(): void
}

const bytesOf = (chunk: Uint8Array | string): Uint8Array => (typeof chunk === 'string' ? Buffer.from(chunk) : chunk)

/** Writes an archive, and keeps only its bytes from the offset `from` up to `to`. */
export class ZipWriter {
  readonly output = new ArchiveOutput()
  readonly #zip: Internals
  readonly #from: number
  readonly #to: number

  constructor(stream: ZipArchiveOutputStream, { from, to }: { from: number; to: number }) {
    const zip = stream as unknown as Internals
    this.#zip = zip
    this.#from = from
    this.#to = to

    // Redirect the library's output to this writer. Replace its list of entries with one that serializes each entry's
    // central header at once.
    const centralHeaders = new ArchiveOutput()
    const sink: Sink = { write: (chunk) => centralHeaders.write(bytesOf(chunk)) }
    zip.write = (chunk) => this.write(bytesOf(chunk))
    zip._entries = {
      length: 0,
      push(entry) {
        this.length++
        zip._writeCentralFileHeader.call(sink, entry)
      },
      // The library calls this once, to write the central directory. Write the saved headers instead of iterating.
      forEach() {
        for (const batch of centralHeaders.takeAll()) zip.write(batch)
      },
    }
  }

  get offset(): number {
    return this.#zip.offset
  }

  /** How many of the next bytes come before the range. */
  get unwantedBytes(): number {
    return Math.max(0, this.#from - this.offset)
  }

  get isPastRange(): boolean {
    return this.offset >= this.#to
  }

  write(bytes: Uint8Array): void {
    const wanted = bytes.subarray(this.unwantedBytes, Math.max(0, this.#to - this.offset))
    if (wanted.byteLength > 0) this.output.write(wanted)
    this.skip(bytes.byteLength)
  }

  /** Counts bytes before the range without having them. */
  skip(bytes: number): void {
    this.#zip.offset += bytes
  }

  beginEntry(entry: ZipArchiveEntry): void {
    this.#zip._normalizeEntry(entry)
    this.#zip._writeLocalFileHeader(entry)
  }

  endEntry(entry: ZipArchiveEntry): void {
    this.#zip._afterAppend(entry)
  }

  finish(): void {
    this.#zip._finish()
  }
}
