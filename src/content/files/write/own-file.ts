// Gathers from the disk the evidence that `decideOwner` asks for. Every kind of mirror asks here before it deletes or
// replaces a file.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { addPath, discardingWriter } from '../add/add.ts'
import { isSameContent } from '../read/diff.ts'
import { describe, markAt, readLink } from '../system/disk.ts'
import { unixfsV0, unixfsV1 } from '../unixfs/profiles.ts'
import { symlinkBlock } from '../unixfs/unixfs.ts'
import { isOnDisk } from './already-there.ts'
import { type Claim, decideOwner } from './ownership.ts'

/**
 * The mark of the file or symbolic link at `path` if it is potluck's. The verdict holds only while it has that mark.
 * `reader` may lack the blocks of the claimed contents. Throws if the disk fails, since a retry may still tell.
 */
export async function ownMarkAt(
  reader: BlockReader,
  path: string,
  claims: readonly Claim[],
  options: Abortable,
): Promise<string | undefined> {
  const found = claims.length > 0 ? markAt(path) : undefined
  if (!found || found.isFolder) return undefined

  const { mark } = found
  const comparisons: { cid: CID; isEqual: boolean }[] = []
  let ownership = decideOwner({ mark, claims, comparisons })
  while (ownership.owner === 'unknown') {
    const cid = ownership.compareWith
    comparisons.push({ cid, isEqual: await isProvenEqual(reader, cid, path, options) })
    ownership = decideOwner({ mark, claims, comparisons })
  }

  const isUnchanged = comparisons.length === 0 || markAt(path)?.mark === mark
  return ownership.owner === 'potluck' && isUnchanged ? mark : undefined
}

async function isProvenEqual(reader: BlockReader, cid: CID, path: string, options: Abortable): Promise<boolean> {
  try {
    return await isOnDisk(reader, cid, path, options).catch((error: unknown) => {
      options.signal?.throwIfAborted()
      if (codeOf(error) === 'DISK_FAILED') throw error
      return hashesTo(cid, path, options)
    })
  } catch (error) {
    // A file that the user has made unreadable, or is changing now, is the user's.
    if (['PERMISSION', 'NOT_FOUND_PATH', 'FILE_CHANGED'].includes(codeOf(error) ?? '')) return false
    throw error
  }
}

/** Needs no block, so it works after the content was collected, if that was added with one of the usual profiles. */
async function hashesTo(cid: CID, path: string, { signal }: Abortable): Promise<boolean> {
  const stats = await describe(path)
  const profile = cid.version === 0 ? unixfsV0 : unixfsV1
  if (stats?.isSymbolicLink()) return isSameContent(cid, symlinkBlock(profile, await readLink(path)).cid)
  if (!stats?.isFile()) return false

  const added = await addPath({ writer: discardingWriter }, path, { profile, signal })
  return isSameContent(cid, added.cid)
}
