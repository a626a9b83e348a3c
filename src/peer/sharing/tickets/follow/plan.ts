// Finds the paths that a new version changes in a followed directory: one that this machine, the *follower*, keeps
// equal to a link of another person, the *owner*. It also finds what is missing on the disk. It descends only where the
// versions differ or the disk has changed, so its cost depends on what has changed. It changes no file.

import { join } from 'node:path'
import type { CID } from 'multiformats/cid'
import { fileIoLimits } from '../../../../content/files/limits.ts'
import { diffEntries } from '../../../../content/files/read/diff.ts'
import { describe, readFolder } from '../../../../content/files/system/disk.ts'
import type { Link } from '../../../../content/files/unixfs/dag-pb.ts'
import { unixfsOf } from '../../../../content/files/unixfs/unixfs.ts'
import { isOnDisk, type NameKey } from '../../../../content/files/write/already-there.ts'
import type { MissingEntries, MissingReason } from '../../../../content/files/write/missing.ts'
import type { NameChecks } from '../../../../content/files/write/name-checks.ts'
import { foldedName, requireSingleName } from '../../../../content/files/write/names.ts'
import { followDirectory } from '../../../../content/files/write/temporary.ts'
import { isUnreadable } from '../../../../content/store/errors.ts'
import { codecs } from '../../../../core/block.ts'
import type { BlockReader, Table } from '../../../../core/ports.ts'
import type { LocalEdits } from './local-edits.ts'
import type { WatchedDirectories } from './watched.ts'

export interface Change {
  names: readonly string[]
  /** What the owner had at this path in the versions that were written here. */
  before: readonly CID[]
  /** Undefined if the owner has deleted it. */
  after: Link | undefined
  /** It only brings back an unchanged entry that is missing on the disk. */
  isRestoration?: boolean
  /** The file to move here, instead of downloading it. */
  source?: MoveSource
  /** The directory is created empty. Its entries have changes of their own, which follow. */
  isBareDirectory?: boolean
}

/** A file with the content that a change needs. `mark` is its fingerprint from before that was verified. */
export interface MoveSource {
  path: string
  mark: string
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
  /** Planning visits the directories that this lacks, and adds them. */
  watched: WatchedDirectories
  /** Planning compares the unchanged files of those directories. */
  edits: LocalEdits
  /** The rows of `edits`. */
  figures: Table
  nameChecks: NameChecks
  nameKeyOf: NameKey
  /** Collects what cannot be written. */
  missing: MissingEntries
  /** Collects the first paths on the disk that no known version has. They stay. */
  foreign: string[]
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
  const { top, content, watched, nameKeyOf, missing, signal } = versions
  const directory = join(top, ...above)
  await watched.add(directory)
  const onDisk = new Map((await readFolder(directory)).entries.map((entry) => [entry.name, entry]))

  const newEntries = await entriesOf(content, newDirectory, signal)
  const differences = await Promise.all(earlierDirectories.map((cid) => differenceOf(versions, cid, newDirectory)))
  const changedNames = new Set(differences.flatMap((difference) => [...difference.keys()]))
  const allNames = [...changedNames.difference(newEntries), ...newEntries.keys()]

  // Of the names that are one on this disk, the one that the disk has is its *holder*, or else the first.
  const holders = new Map(allNames.toReversed().map((name) => [nameKeyOf(name), name]))
  for (const name of allNames.filter((name) => onDisk.has(name))) holders.set(nameKeyOf(name), name)

  const unknownNames = [...onDisk.keys()].filter((name) => !holders.has(nameKeyOf(name)))
  noteForeign(versions, directory, unknownNames)

  const unchanged = newEntries.entries().filter(([name]) => !changedNames.has(name))
  await versions.edits.compare(versions, above, new Map(unchanged.map(([name, { cid }]) => [name, cid])))

  for (const name of allNames) {
    signal.throwIfAborted()
    const names = [...above, name]
    const path = join(directory, name)
    const after = newEntries.get(name)
    const isUnchanged = !changedNames.has(name)
    const found = onDisk.get(name)
    if (isUnchanged && found?.isDirectory() && watched.has(path)) continue
    if (isUnchanged && found?.isFile() && after?.cid.code === codecs.raw) continue

    // If the owner renames `a.txt` to `A.txt`, the disk may show the old file under the new name too, until the deletion
    // has been applied. So the new name takes over without a look at the disk.
    const holder = holders.get(nameKeyOf(name))!
    const isRespelled = after !== undefined && !newEntries.has(holder)
    if (isRespelled) holders.set(nameKeyOf(name), name)

    const isTwin = holder !== name && !isRespelled
    const reason = isTwin ? 'twin' : await refusalOf(versions, name)
    if (reason && after) missing.add({ path, reason })
    if (reason || (above.length === 0 && (await isReserved(top, name)))) continue

    const earlierCids = differences.map((difference) => (difference.has(name) ? difference.get(name) : after?.cid))
    if (isRespelled) yield { names, before: [], after }
    else yield* changesAt(versions, { names, earlierCids, after, isUnchanged })
  }
}

function noteForeign({ top, foreign }: Versions, directory: string, names: readonly string[]): void {
  const listed = names.filter((name) => directory !== top || name !== followDirectory)
  const room = fileIoLimits.foreignFilesReportedMax - foreign.length
  for (const name of listed.slice(0, room)) foreign.push(join(directory, name))
}

/** Why the disk refuses a name, if it does. Throws if it is not the name of one entry. */
export async function refusalOf({ top, nameChecks }: Versions, name: string): Promise<MissingReason | undefined> {
  requireSingleName(name)
  return nameChecks.mayRefuse(name) ? await nameChecks.refusalOf(join(top, followDirectory), name) : undefined
}

/** The names that differ between two versions of a directory, each with its CID in the earlier one. */
async function differenceOf(
  versions: Versions,
  earlier: CID | undefined,
  later: CID | undefined,
): Promise<Map<string, CID | undefined>> {
  const { stored, content, signal } = versions
  if (earlier?.equals(later)) return new Map()

  try {
    const oldTree = earlier && { reader: stored, root: earlier }
    const pairs = await Array.fromAsync(diffEntries(oldTree, later && { reader: content, root: later }, { signal }))
    return new Map(pairs.map(([before, after]) => [(before ?? after)!.name, before?.cid]))
  } catch (error) {
    // Without the nodes of an earlier version, its files count as the follower's own, and so are kept.
    if (!earlier || !isUnreadable(error)) throw error
    return await differenceOf(versions, undefined, later)
  }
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

  // An unchanged file only needs to exist, since the follower may have edited it.
  if (isUnchanged) {
    const isThere = stats && !stats.isDirectory() && !(await isDirectory(content, after!.cid, signal))
    if (!isThere) yield { names, before: [], after, isRestoration: !stats }
    return
  }

  const hasNewContent = after && (await isOnDisk(content, after.cid, path, { signal }))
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
export async function isReserved(top: string, name: string): Promise<boolean> {
  if (foldedName(name) === followDirectory) return true

  const stats = await describe(join(top, name))
  if (!stats?.isDirectory()) return false

  const reserved = await describe(join(top, followDirectory))
  if (!reserved?.ino) return false

  return reserved.ino === stats.ino && reserved.dev === stats.dev
}

async function isDirectory(reader: BlockReader, cid: CID, signal: AbortSignal): Promise<boolean> {
  if (cid.code === codecs.raw) return false

  const { type } = unixfsOf(await reader.get(cid, { signal }))
  return type === 'directory' || type === 'shard'
}

/** A directory's entries by name. Empty if it is no directory. */
export async function entriesOf(
  reader: BlockReader,
  root: CID | undefined,
  signal: AbortSignal,
): Promise<Map<string, Link>> {
  const pairs = await Array.fromAsync(diffEntries(undefined, root && { reader, root }, { signal }))
  return new Map(pairs.map(([, link]) => [link!.name, link!]))
}
