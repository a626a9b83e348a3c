// Merges an SQLite database in a mount with its write-ahead log, and removes its journals afterwards. databases.ts
// decides when that is safe.
import { hasJournalMagic, isCleared } from '../../folders/disk/sqlite/journals.ts'
import { indexWal, walHeaderBytes } from '../../folders/disk/sqlite/wal.ts'
import type { ContentReader } from './content-reader.ts'
import { overwrite, within } from './extents.ts'
import { type Content, type Inode, type Place, setInode } from './inode.ts'
import type { StagedFiles } from './staging.ts'

/** The database's content with the log's committed pages applied; undefined if the log has no commit. */
export async function mergedWithLog(
  { contents, staging }: { contents: ContentReader; staging: StagedFiles },
  database: Content,
  log: Content,
): Promise<Content | undefined> {
  const read = (offset: number, length: number): Promise<Uint8Array> => contents.bytes(log, offset, length)
  const index = await indexWal({ read }, await read(0, walHeaderBytes))
  if (!index) return undefined

  const { pageBytes, pages, offsets } = index
  const content = { sizeBytes: pages * pageBytes, extents: within(database.extents, 0, pages * pageBytes) }

  // Copy the latest version of each page from the log into a new staged file, and lay it over the database.
  const file = staging.create()
  using _ = { [Symbol.dispose]: () => staging.close(file) }
  for (const [page, offset] of offsets) {
    if (page > pages) continue

    const start = (page - 1) * pageBytes
    const written = staging.write(file, await read(offset, pageBytes), start)
    if (written < pageBytes) throw new Error('the disk is full')
    overwrite(content.extents, [start, start + pageBytes, file.name])
  }

  return content
}

/** Removes the journals whose header is SQLite's or has been cleared, and returns their places. */
export function removeJournals(headers: ReadonlyMap<Place, Uint8Array>): Place[] {
  const removed: Place[] = []
  for (const [place, header] of headers) {
    if (hasJournalMagic(header) || isCleared(header)) removed.push(place)
  }

  for (const place of removed) setInode(place, undefined)
  return removed
}

/** Makes `content` what programs read, what counts as flushed (`saved`), and what gets committed (`closed`). */
export function replaceContent(inode: Inode, content: Content, mtimeMs: number): void {
  inode.content = content
  inode.saved = content
  inode.closed = content
  // This lets the next open detect that the kernel's cached size is stale.
  inode.isTouched = false
  inode.mtimeMs = Math.max(inode.mtimeMs, mtimeMs)
}
