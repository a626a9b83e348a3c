// Checks an existing path before it is written: whether it has the right content already, and whether it may be
// replaced. Raw leaves are compared by hash without being fetched, so a resumed download fetches only what is missing.

import { basename, join } from 'node:path'
import type { CID } from 'multiformats/cid'
import { option } from '../../../advice/option.ts'
import type { Abortable } from '../../../base/abort.ts'
import type { Random } from '../../../base/random.ts'
import { advise } from '../../../base/suggestions.ts'
import { codecs, matches } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { FilesError } from '../errors.ts'
import type { ContentType } from '../read/list.ts'
import { leavesOf } from '../read/read.ts'
import type { Stats } from '../system/disk.ts'
import { closeFile, describe, makeLink, openToRead, readAt, readLink, remove } from '../system/disk.ts'
import { unixfsOf } from '../unixfs/unixfs.ts'
import { temporaryPath, writeWhole } from './temporary.ts'

/** True if the path, whose `lstat` result is `stats`, is a file with this content. */
export async function hasContent(
  reader: BlockReader,
  { cid, path, sizeBytes }: { cid: CID; path: string; sizeBytes: number },
  stats: Stats | undefined,
  { signal }: Abortable,
): Promise<boolean> {
  if (!stats?.isFile() || stats.size !== sizeBytes) return false

  const descriptor = await openToRead(path)
  try {
    const leaves =
      cid.code === codecs.raw
        ? [{ cid, offset: 0, length: sizeBytes, bytes: undefined }]
        : leavesOf(reader, cid, { skipRaw: true, signal })

    for await (const leaf of leaves) {
      if (leaf.length > limits.blockBytesMax) return false
      const onDisk = await readAt(descriptor, path, leaf.offset, leaf.length)
      if (!onDisk) return false

      const isSame = leaf.bytes ? Buffer.compare(onDisk, leaf.bytes) === 0 : matches(leaf.cid, onDisk)
      if (!isSame) return false
    }
    return true
  } finally {
    await closeFile(descriptor, path)
  }
}

/** True if the path is exactly this file or symbolic link. It ignores the size in a link, which is optional. */
export async function isOnDisk(reader: BlockReader, cid: CID, path: string, options: Abortable): Promise<boolean> {
  const stats = await describe(path)
  if (!stats) return false
  if (cid.code === codecs.raw) return await hasContent(reader, { cid, path, sizeBytes: stats.size }, stats, options)

  const node = unixfsOf(await reader.get(cid, options))
  if (node.type === 'symlink') return stats.isSymbolicLink() && Buffer.compare(await readLink(path), node.target) === 0
  return node.type === 'file' && (await hasContent(reader, { cid, path, sizeBytes: node.sizeBytes }, stats, options))
}

export function typeOf(stats: Stats): ContentType {
  if (stats.isDirectory()) return 'directory'
  return stats.isSymbolicLink() ? 'symlink' : 'file'
}

/** Throws TARGET_EXISTS or SPECIAL_FILE unless a file may take the place of what is there. */
export async function requireOverwritable(path: string, stats: Stats, { overwrite = false }): Promise<void> {
  if (stats.isDirectory())
    throw new FilesError('TARGET_EXISTS', `cannot write '${path}': a directory is in its place; move it away`)
  await requireReplaceable(path, stats)
  if (!overwrite)
    throw new FilesError(
      'TARGET_EXISTS',
      advise`'${path}' is already there with other content; it is replaced only with ${option('overwrite')}`,
    )
}

export function directoryBlocked(path: string, stats: Stats | undefined): FilesError {
  const obstacle = stats?.isSymbolicLink() ? 'a symbolic link' : 'a file'
  const remedy = advise`if it is your own, move it away; if an earlier get wrote it, use ${option('delete')}`
  return new FilesError(
    'TARGET_EXISTS',
    advise`cannot create the directory '${path}': ${obstacle} is in its place; ${remedy}`,
  )
}

// Devices, pipes and sockets are never replaced, because programs all over the machine may depend on them. The same
// applies to symbolic links into /proc or /dev, such as /dev/stdout.
async function requireReplaceable(path: string, stats: Stats): Promise<void> {
  if (stats.isFile()) return
  if (stats.isSymbolicLink()) {
    const target = Buffer.from(await readLink(path)).toString()
    if (!/^\/(proc|dev)\//.test(target)) return
  }

  throw new FilesError(
    'SPECIAL_FILE',
    `cannot write '${path}': a device, pipe or socket is there, and is never replaced`,
  )
}

/** Creates a symbolic link; false if an identical one exists. Throws TARGET_EXISTS and SPECIAL_FILE. */
export async function placeLink(path: string, target: Uint8Array, { overwrite = false }): Promise<boolean> {
  const stats = await describe(path)
  if (stats) {
    const isIdentical = stats.isSymbolicLink() && Buffer.compare(await readLink(path), target) === 0
    if (isIdentical) return false

    await requireOverwritable(path, stats, { overwrite })
    await remove(path)
  }

  await makeLink(target, path)
  return true
}

/** Gives the same text for two names if a disk treats them as one. */
export type NameKey = (name: string) => string

/** Tests whether the file system ignores case, and whether it ignores the Unicode form. exFAT ignores only case. */
export async function nameKeyIn(folder: string, random: Random): Promise<NameKey> {
  // Create a file with É in its name, and look for it with é, and with E followed by a combining accent.
  const probe = temporaryPath(join(folder, '\u00c9'), random)
  await writeWhole({ random }, probe, [], { isSynced: false })

  const otherSpellings = ['\u00e9', 'E\u0301'].map((letter) => basename(probe).replace('\u00c9', letter))
  const [ignoresCase, ignoresForm] = await Promise.all(otherSpellings.map((name) => describe(join(folder, name))))
  await remove(probe)

  return (name) => {
    const normalized = ignoresForm ? name.normalize('NFC') : name
    return ignoresCase ? normalized.toLowerCase() : normalized
  }
}
