// Adds a directory that exists only in memory. It gets the CID that the same files would get from a disk.
import { limits } from '../../../core/limits.ts'
import type { BlockWriter } from '../../../core/ports.ts'
import { FilesError } from '../errors.ts'
import { requirePath } from '../write/names.ts'
import type { Added, StreamOptions } from './add.ts'
import { addUpload, type UploadEntry } from './upload.ts'

export interface MemoryEntry {
  path: string
  /** Undefined for a directory. */
  content: AsyncIterable<Uint8Array> | undefined
}

/** The maximum number of entries, since all stay in memory until the directory is complete. */
export const entriesMax = 500_000

/** Throws NAME_INVALID, TOO_DEEP, DAG_TOO_LARGE, and what the entries and the writer throw. */
export async function addEntries(
  { writer }: { writer: BlockWriter },
  entries: AsyncIterable<MemoryEntry>,
  options: StreamOptions,
): Promise<Pick<Added, 'cid' | 'dagBytes' | 'sizeBytes' | 'blocks' | 'skipped' | 'hidden' | 'misnamed'>> {
  // `addUpload` needs a name for the root directory. The name does not affect the CID.
  async function* upload(): AsyncGenerator<UploadEntry> {
    yield { type: 'directory', path: ['.'], attributes: {} }
    for await (const { path, content } of entries) {
      const place = { path: ['.', ...namesIn(path)], attributes: {} }
      yield content ? { ...place, type: 'file', content } : { ...place, type: 'directory' }
    }
  }

  const shape = { wrap: false, keepsEmptyDirectories: true, attributes: {}, entriesMax }
  const [root] = await addUpload(writer, upload(), { ...options, ...shape, onAdded: () => {} })
  return { ...root!, skipped: 0, hidden: 0, misnamed: 0 }
}

/** The names in a path below a directory. Throws NAME_INVALID and TOO_DEEP. */
export function namesIn(givenPath: string): string[] {
  // Remove a leading `/` or `./`.
  const path = givenPath.replace(/^\.?\//, '')
  if (!path.isWellFormed()) throw new FilesError('NAME_INVALID', 'a path must be valid Unicode')
  requirePath(path, 'linux')

  const names = path.split('/')
  if (names.length > limits.pathDepthMax)
    throw new FilesError('TOO_DEEP', `a path can have at most ${limits.pathDepthMax} levels`)
  return names
}
