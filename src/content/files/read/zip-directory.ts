// Keeps the central directory of a ZIP archive in serialized form. compress-commons would retain about 400 bytes of
// objects per entry and serialize them all in one blocking call. Only this file uses private members of that package,
// which is why its version is pinned.
import type { ZipArchiveEntry, ZipArchiveOutputStream } from 'compress-commons'
import { ArchiveOutput } from './archive.ts'

interface Internals {
  _entries: { length: number; push(entry: ZipArchiveEntry): void; forEach(): void }
  _writeCentralFileHeader(this: { write(chunk: Uint8Array | string): void }, entry: ZipArchiveEntry): void
}

/** Call before the first entry is added. */
export function compactDirectory(zip: ZipArchiveOutputStream): void {
  const internals = zip as unknown as Internals
  const headers = new ArchiveOutput()
  const sink = {
    write: (chunk: Uint8Array | string) => headers.write(typeof chunk === 'string' ? Buffer.from(chunk) : chunk),
  }
  internals._entries = {
    length: 0,
    push(entry) {
      this.length++
      internals._writeCentralFileHeader.call(sink, entry)
    },
    // The library calls this once, to write the central directory. Write the saved headers instead of iterating.
    forEach() {
      for (const batch of headers.takeAll()) zip.write(batch)
    },
  }
}
