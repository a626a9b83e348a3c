// Lists the files and directories of a ZIP archive, and gives each its path and attributes.
import type { ZipArchiveEntry } from 'compress-commons'
import type { Abortable } from '../../../base/abort.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { FilesError } from '../errors.ts'
import { insideOf as segmentsOf } from './archive.ts'
import { type Entry as Listed, listDirectory } from './list.ts'
import { type Resolved, resolvePath } from './resolve.ts'

/** The format has 16 bits for the length of a path. */
const pathBytesMax = 0xffff
/** The size of a central directory header with ZIP64 fields, not counting the path. */
const entryBytes = 74

export interface EntryOptions extends Abortable {
  /** The name of the archive's top directory. */
  name: string
  /** The modification time of every entry. */
  atMs: number
  /** The names of the directory's entries to include; default: all. */
  only?: readonly string[] | undefined
  /** Tests for the paths below the directory that are left out. */
  omits?: ((path: string) => boolean) | undefined
}

/** Calls `reserve` with the memory that each entry will take in the central directory. */
export async function* entriesOf(
  reader: BlockReader,
  cid: Resolved['cid'],
  { name: top, atMs, only, omits, signal }: EntryOptions,
  reserve: (bytes: number) => void,
): AsyncGenerator<Listed & { entry: ZipArchiveEntry }> {
  const listing = only
    ? await listSelected(reader, cid, only, { signal })
    : listDirectory(reader, cid, { recursive: true, signal })
  const { ZipArchiveEntry } = await import('compress-commons')

  for await (const listed of listing) {
    const { name, type } = listed
    if (type !== 'file' && type !== 'directory') continue
    if (omits?.(name)) continue

    const path = pathOf(top, name, type)
    reserve(entryBytes + Buffer.byteLength(path))

    const entry = new ZipArchiveEntry()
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
