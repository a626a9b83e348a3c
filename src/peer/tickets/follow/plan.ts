// Finds the paths that a new version changes in a followed directory: one that this machine, the *follower*, keeps
// equal to a link of another person, the *owner*. It descends only where the versions differ, so its cost depends on
// what has changed. It writes nothing.

import { join } from 'node:path'
import type { CID } from 'multiformats/cid'
import { missingBlock } from '../../../base/failures.ts'
import { platform } from '../../../base/platform.ts'
import { linksIn } from '../../../content/files/read/list.ts'
import { describe, readLink } from '../../../content/files/system/disk.ts'
import type { Link } from '../../../content/files/unixfs/dag-pb.ts'
import { unixfsOf } from '../../../content/files/unixfs/unixfs.ts'
import { hasContent } from '../../../content/files/write/already-there.ts'
import { foldedName, requireEntryName } from '../../../content/files/write/names.ts'
import { followDirectory } from '../../../content/files/write/temporary.ts'
import { codecs } from '../../../core/block.ts'
import type { BlockReader } from '../../../core/ports.ts'

export interface Change {
  names: readonly string[]
  /** What the owner had at this path in the versions that were written here. */
  before: readonly CID[]
  /** Undefined if the owner has deleted it. */
  after: Link | undefined
}

/** What planning and applying an update need: the followed directory, and readers for its versions. */
export interface Versions {
  /** The followed directory on this disk. */
  top: string
  /** Reads the nodes of earlier versions, which the owner no longer serves. */
  stored: BlockReader
  /** Reads the new version. */
  content: BlockReader
  /** The paths of files that the follower had before the owner. Planning adds those that it finds. */
  originals: { has(path: string): boolean; add(path: string): void }
  /** Also looks at unchanged paths, and brings back those that are missing. */
  repairs: boolean
  signal: AbortSignal
}

/**
 * The changes below the directory at the path `above`, which exists on the disk. A subdirectory's contents come before
 * the subdirectory itself.
 *
 * `earlierDirectories` has the directory's CID in each version that may have been written here. There are several after
 * interrupted updates. A CID is undefined if its version has nothing at this path.
 */
export async function* changesBelow(
  versions: Versions,
  above: readonly string[],
  earlierDirectories: readonly (CID | undefined)[],
  newDirectory: CID | undefined,
): AsyncGenerator<Change> {
  const { top, stored, content, signal } = versions
  const newEntries = await entriesOf(content, newDirectory, signal)
  // Without the nodes of an earlier version, its files count as the follower's own, and so are kept.
  const earlierEntries = await Promise.all(
    earlierDirectories.map((cid) => entriesOf(stored, cid, signal).catch(missingBlock)),
  )

  const deletedNames = deletedNamesOf(earlierEntries, newEntries)
  const foldedDeleted = new Set(deletedNames.map(foldedName))
  const newNames = newEntries?.keys() ?? []

  for (const name of [...deletedNames, ...newNames]) {
    signal.throwIfAborted()
    const after = newEntries?.get(name)
    const earlierCids = earlierEntries.map((entries) => entries?.get(name)?.cid)
    const isUnchanged = earlierCids.every((cid) => cid?.equals(after?.cid))
    if (isUnchanged && !versions.repairs) continue

    requireEntryName(name, platform.name)
    if (above.length === 0 && (await isReserved(top, name))) continue

    // If the owner renames `a.txt` to `A.txt`, a disk that ignores case shows the old file under the new name too,
    // until the deletion has been applied. So do not look at the disk, and treat the name as new.
    const names = [...above, name]
    const isAdded = after !== undefined && earlierCids.includes(undefined)
    const isRespelled = isAdded && foldedDeleted.has(foldedName(name))
    if (isRespelled) yield { names, before: [], after }
    else yield* changesAt(versions, { names, earlierCids, after, isUnchanged })
  }
}

/** A directory's entries by name. Undefined if there is no such directory. */
type Entries = Map<string, Link> | undefined

/** The names that some earlier version has, and the new one does not. */
function deletedNamesOf(earlierEntries: readonly Entries[], newEntries: Entries): string[] {
  const deletedNames = new Set<string>()

  for (const entries of earlierEntries) {
    for (const name of entries?.keys() ?? []) {
      if (!newEntries?.has(name)) deletedNames.add(name)
    }
  }

  return [...deletedNames]
}

interface PathVersions extends Pick<Change, 'names' | 'after'> {
  /** The path's CID in each earlier version, or undefined where that version had nothing there. */
  earlierCids: (CID | undefined)[]
  /** True if every earlier version equals the new one here. */
  isUnchanged: boolean
}

/** The changes at one path, and below it if it is a directory on the disk. */
async function* changesAt(
  versions: Versions,
  { names, earlierCids, after, isUnchanged }: PathVersions,
): AsyncGenerator<Change> {
  const { top, content, originals, signal } = versions
  const path = join(top, ...names)
  const stats = await describe(path)

  // A file that the follower had first does not count as one that the owner has put here.
  const before = originals.has(path) ? [] : earlierCids.filter((cid) => cid !== undefined)

  // A directory on disk: its children change first. If it stays a directory, that is all.
  if (stats?.isDirectory()) {
    yield* changesBelow(versions, names, earlierCids, after?.cid)
    if (after && (await isDirectory(content, after.cid, signal))) return
  }

  // A repair only brings back unchanged paths that are missing, and this one exists.
  if (stats && isUnchanged) return

  const hasNewContent = after && (await isOnDisk(content, after.cid, path, signal))
  if (!hasNewContent) {
    yield { names, before, after }
    return
  }

  // The disk already has the new content. Unless an earlier version put it there, it is the follower's original.
  const isFromEarlierVersion = earlierCids.some((cid) => cid?.equals(after.cid))
  if (!isFromEarlierVersion) originals.add(path)
}

/**
 * Whether the name leads to potluck's own directory at the top. Some disks have other names for a directory, such as
 * the short names of FAT, so the inodes are compared too.
 */
async function isReserved(top: string, name: string): Promise<boolean> {
  if (foldedName(name) === followDirectory) return true

  const stats = await describe(join(top, name))
  if (!stats?.isDirectory()) return false

  const reserved = await describe(join(top, followDirectory))
  if (!reserved?.ino) return false

  return reserved.ino === stats.ino && reserved.dev === stats.dev
}

/** True if the path is exactly this file or symbolic link. */
export async function isOnDisk(reader: BlockReader, cid: CID, path: string, signal: AbortSignal): Promise<boolean> {
  const stats = await describe(path)
  if (!stats) return false
  if (cid.code === codecs.raw) return await hasContent(reader, { cid, path, sizeBytes: stats.size }, stats, { signal })

  const node = unixfsOf(await reader.get(cid, { signal }))
  if (node.type === 'symlink') return stats.isSymbolicLink() && Buffer.compare(await readLink(path), node.target) === 0
  return node.type === 'file' && (await hasContent(reader, { cid, path, sizeBytes: node.sizeBytes }, stats, { signal }))
}

async function isDirectory(reader: BlockReader, cid: CID, signal: AbortSignal): Promise<boolean> {
  if (cid.code === codecs.raw) return false

  const { type } = unixfsOf(await reader.get(cid, { signal }))
  return type === 'directory' || type === 'shard'
}

async function entriesOf(reader: BlockReader, cid: CID | undefined, signal: AbortSignal): Promise<Entries> {
  if (!cid || !(await isDirectory(reader, cid, signal))) return undefined

  const block = await reader.get(cid, { signal })
  const links = await Array.fromAsync(linksIn(reader, block, { signal }))
  return new Map(links.map((link) => [link.name, link]))
}
