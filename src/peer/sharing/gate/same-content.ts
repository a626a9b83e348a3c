// Compares stored content with a local path. It compares names and bytes, because equal files can have different CIDs.
import { createHash } from 'node:crypto'
import { join } from 'node:path'
import type { Abortable } from '../../../base/abort.ts'
import { type Entry, listDirectory } from '../../../content/files/read/list.ts'
import { readFile } from '../../../content/files/read/read.ts'
import { closeFile, describe, openToRead, readAt, readFolder } from '../../../content/files/system/disk.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { isHiddenName } from '../../ground/local-paths/hidden.ts'
import type { Outgoing } from './outgoing.ts'

const pieceBytes = 256 * 1024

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
    const localDigest = await digestOf(piecesOf(path, stats.size, { signal }))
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

/** Ends early if the file has become shorter. */
async function* piecesOf(path: string, sizeBytes: number, { signal }: Abortable): AsyncGenerator<Uint8Array> {
  const descriptor = await openToRead(path)
  try {
    for (let offset = 0; offset < sizeBytes; offset += pieceBytes) {
      signal?.throwIfAborted()
      const piece = await readAt(descriptor, path, offset, Math.min(pieceBytes, sizeBytes - offset))
      if (!piece) return
      yield piece
    }
  } finally {
    await closeFile(descriptor, path)
  }
}

async function digestOf(pieces: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash('sha256')
  for await (const piece of pieces) hash.update(piece)
  return hash.digest('hex')
}
