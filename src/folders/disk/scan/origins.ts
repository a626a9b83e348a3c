// Finds the previous index entry of a renamed file or directory. That preserves modes and times which the disk cannot
// store, and avoids reading a file again where its inode proves that it is unchanged.

import type { Clock } from '../../../base/clock.ts'
import { Lru } from '../../../base/lru.ts'
import { isRounded } from '../../../content/files/system/file-id.ts'
import { isUntouched } from '../decide.ts'
import type { Inspected } from '../fs/inspected.ts'
import type { Inspector } from '../fs/inspector.ts'
import type { FileStat } from '../fs/user-files.ts'
import { type FileIndex, type IndexEntry, nameOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { Renames } from '../moves/local/renames.ts'
import { contentKeys, fatTimeStepMs, type Identity, inodeKey, isDirectory, pathKey, undatedKey } from './origin-keys.ts'

interface OriginsDeps {
  index: FileIndex
  inspector: Inspector
  clock: Clock
}

export class Origins {
  renames: Renames
  readonly #deps: OriginsDeps
  /**
   * The entries of changed paths, which renames may come from. Each is stored under its `inodeKey`. If the disk may
   * lose its mode or time, it is also stored under its `pathKey`, its `contentKeys`, and perhaps its `undatedKey`.
   */
  #departed = new Lru<string, IndexEntry>(diskLimits.originsKept)
  #notedAtMs = 0

  constructor(deps: OriginsDeps) {
    this.renames = new Renames(deps)
    this.#deps = deps
  }

  /** Records a changed path as the possible source of a rename. */
  note(inspected: Inspected): void {
    const { path, entry, volume } = inspected
    if (entry?.tag === undefined) return
    this.renames.note(inspected)

    this.#departed.set(inodeKey(entry.stat), entry)

    for (const key of this.#likenessKeys(path, entry, volume)) {
      const other = this.#departed.get(key)
      // Of two indistinguishable entries, keep the one with the stricter mode, so that a wrong guess exposes nothing.
      if (!other || other.path === path || openness(entry) <= openness(other)) this.#departed.set(key, entry)
    }

    this.#notedAtMs = this.#deps.clock.monotonicMs()
  }

  /** The keys that find an entry without its inode. It needs them only if the disk may lose its mode or time. */
  #likenessKeys(path: string, { item, stat, losses }: IndexEntry, volume: Inspected['volume']): string[] {
    if (item.type === 'link') return []
    const mayLoseMode = !volume.modes || (item.mode & 0o777) !== stat.mode
    const mayLoseTime = volume.timeStepMs > 1
    if (!mayLoseMode && !mayLoseTime) return []

    const identity = item.type === 'file' ? item : Array.from(this.#deps.index.in(path), (child) => nameOf(child.path))
    const keys = [pathKey(path), ...contentKeys(path, stat, identity)]

    // Add a key without the time, since a date outside the disk's range can change arbitrarily after a remount.
    if (item.type === 'file' && losses?.includes('date')) keys.push(undatedKey(item))
    return keys
  }

  /** The old entry of a file that is unchanged, except that a directory above it was renamed. */
  unchanged({ path, diskStat, volume }: Inspected): IndexEntry | undefined {
    if (diskStat?.kind !== 'file' || !volume.stableInodes) return undefined

    const origin = this.#departed.get(inodeKey(diskStat))
    const isUnchanged = origin && this.trustsId(origin, path, diskStat) && isUntouched(origin.stat, diskStat)
    return isUnchanged ? origin : undefined
  }

  /**
   * True if equal inode numbers prove identity. They must not be rounded, since adjacent numbers then collide, and the
   * names must match, since some network drives report one number for many files.
   */
  trustsId(origin: IndexEntry, path: string, diskStat: FileStat): boolean {
    return !isRounded(origin.stat.inode) && !isRounded(diskStat.inode) && nameOf(origin.path) === nameOf(path)
  }

  /** The previous index entry of the item now at a path. A directory is identified by the names in it. */
  of({ path, entry, volume }: Inspected, diskStat: FileStat, identity: Identity): IndexEntry | undefined {
    const storesModes = volume.modes
    if (storesModes && this.#departed.size === 0) return entry
    if (isAtIndexedPath(entry, diskStat, identity, volume)) return entry

    // A disk that stores modes needs no match by inode or from the index, since it has kept the mode itself.
    const byInode = storesModes ? undefined : this.#departed.get(inodeKey(diskStat))
    const [byContentAndName, byContent] = contentKeys(path, diskStat, identity).map((key) => this.#departed.get(key))

    // Best: the same inode, time and content.
    const hasSameInodeAndTime = byInode?.stat.mtimeMs === diskStat.mtimeMs
    if (hasSameInodeAndTime && matchesIfFile(byInode, identity)) return byInode

    const byUndatedContent = isDirectory(identity) ? undefined : this.#departed.get(undatedKey(identity))

    // Second best: the same time and content, preferably with the same name.
    if (byContentAndName) return byContentAndName
    if (byContent) return byContent
    const fromIndex = storesModes ? undefined : this.#searchIndex(diskStat, identity)
    if (fromIndex) return fromIndex

    // Last: only one thing is the same.
    if (entry) return entry
    if (byUndatedContent) return byUndatedContent
    const byPath = this.#departed.get(pathKey(path))
    return byPath ?? byInode
  }

  /** Searches the index by content and time, for an old path that was noticed before a restart or not yet at all. */
  #searchIndex({ mtimeMs }: FileStat, identity: Identity): IndexEntry | undefined {
    if (isDirectory(identity)) return undefined

    const withUnstorableMetadata = this.#deps.index.unstored(identity.cid)
    return withUnstorableMetadata.find(({ stat }) => Math.abs(stat.mtimeMs - mtimeMs) < fatTimeStepMs)
  }

  /** Forgets the possible sources of renames after `originsMs` without a new one. Call it between passes. */
  expire(): void {
    if (this.#deps.clock.monotonicMs() - this.#notedAtMs <= diskLimits.originsMs) return
    this.#departed = new Lru(diskLimits.originsKept)
    this.renames = new Renames(this.#deps)
  }
}

/** True if a path has a shared version, and now has any directory or the very file that its entry describes. */
function isAtIndexedPath(
  entry: IndexEntry | undefined,
  diskStat: FileStat,
  identity: Identity,
  volume: Inspected['volume'],
): boolean {
  if (entry?.tag === undefined) return false
  if (diskStat.kind === 'folder') return true
  if (entry.stat.fingerprint !== diskStat.fingerprint) return false

  // Without stable inodes, two files with the same time have the same fingerprint.
  return volume.stableInodes || matchesIfFile(entry, identity)
}

/** True if the entry has the content of the given file. Directories are not compared, and always match. */
function matchesIfFile({ item }: IndexEntry, identity: Identity): boolean {
  return isDirectory(identity) || (item.type !== 'folder' && item.cid.equals(identity.cid))
}

/** The permissions of the group and of others. */
function openness({ item }: IndexEntry): number {
  return item.type === 'link' ? 0 : item.mode & 0o077
}
