// Compares stored content with a local path. It compares names and bytes, because equal files can have different CIDs.
import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { join } from 'node:path'
import type { Abortable } from '../../base/abort.ts'
import { diskError } from '../../content/files/errors.ts'
import { type Entry, listDirectory } from '../../content/files/read/list.ts'
import { readFile } from '../../content/files/read/read.ts'
import { describe, readFolder } from '../../content/files/system/disk.ts'
import type { BlockReader } from '../../core/ports.ts'
import { isHiddenName } from './hidden.ts'
import type { Outgoing } from './outgoing.ts'

type Stored = Pick<Entry, 'cid' | 'type' | 'sizeBytes'>

/** The local path may also have hidden and special files that the stored content lacks, since `add` leaves those out. */
export function isSameContent(
  reader: BlockReader,
  root: Stored,
  outgoing: Outgoing,
  { signal }: Abortable,
): Promise<boolean> {
  const isSame = async ({ cid, type, sizeBytes }: Stored, path: string): Promise<boolean> => {
    const stats = await describe(path)
    if (!stats) return false
    if (type === 'symlink') return stats.isSymbolicLink()
    if (type === 'directory') return stats.isDirectory() && (await hasSameEntries(cid, path))
    if (type !== 'file' || !stats.isFile() || stats.size !== sizeBytes) return false

    const storedDigest = await digestOf(readFile(reader, cid, { signal }))
    const localDigest = await digestOf(createReadStream(path, { signal })).catch((error: unknown) => {
      signal?.throwIfAborted()
      throw diskError(error, 'read', path)
    })
    return storedDigest === localDigest
  }

  const hasSameEntries = async (cid: Stored['cid'], directory: string): Promise<boolean> => {
    const { entries } = await readFolder(directory)
    await outgoing.enter(directory, entries)

    const storable = entries.filter((entry) => entry.isFile() || entry.isDirectory() || entry.isSymbolicLink())
    const local = storable.filter((entry) => !outgoing.isLeftOut(join(directory, entry.name), entry.isDirectory()))
    const unmatched = new Set(local.map(({ name }) => name))

    for await (const entry of listDirectory(reader, cid, { signal })) {
      if (!unmatched.delete(entry.name) || !(await isSame(entry, join(directory, entry.name)))) return false
    }
    return unmatched.values().every(isHiddenName)
  }

  return isSame(root, outgoing.path)
}

async function digestOf(pieces: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash('sha256')
  for await (const piece of pieces) hash.update(piece)
  return hash.digest('hex')
}
