// Decides which path a file or directory was renamed from, so that its versions follow it. An inode number alone proves
// nothing: file systems give a deleted file's number to the next new file.
//
// An origin is the index entry (the last known state) of the old path. Entries that have left their paths are kept
// under several lookup keys: inode, path, content, and for directories the names in them.

import { Lru } from '../../../../base/lru.ts'
import { isRounded, mayBeSameId } from '../../../../content/files/system/file-id.ts'
import { keyOfBlock, sha256Text } from '../../../../core/block.ts'
import type { Item } from '../../../types.ts'
import { hasSameBytes } from '../../decide.ts'
import type { Inspected } from '../../fs/inspected.ts'
import { type Inspector, pathIn } from '../../fs/inspector.ts'
import type { FileStat } from '../../fs/user-files.ts'
import { type FileIndex, type IndexEntry, nameOf, parentOf } from '../../index/file-index.ts'
import { diskLimits } from '../../limits.ts'

export interface Origin {
  entry: IndexEntry
  /** Only a directory above it was renamed. */
  isCarried: boolean
  /** Nothing took its place at the old path. */
  isVacated: boolean
}

/** Remembers recently changed paths. `Origins` replaces the instance after `originsMs` without a change. */
export class Renames {
  readonly #deps: { index: FileIndex; inspector: Inspector }
  /** The possible sources of renames, each under up to four keys. */
  readonly #departed = new Lru<string, IndexEntry>(4 * diskLimits.originsKept)
  /** The entries that are already the origin of some path. */
  readonly #claimed = new WeakSet<IndexEntry>()
  /** The old paths of directories, by their new ones. */
  readonly #oldDirectoryPaths = new Lru<string, string>(diskLimits.originsKept)

  constructor(deps: { index: FileIndex; inspector: Inspector }) {
    this.#deps = deps
  }

  /** Records a changed path as the possible source of a rename. */
  note({ path, entry, diskStat, volume }: Inspected): void {
    // Only an entry with a tag has a version in the folder that could follow a rename.
    if (entry?.tag === undefined) return

    const hasStayed = diskStat !== undefined && volume.stableInodes && isSameObject(entry.stat, diskStat)
    if (hasStayed) return

    // If something else is at the path now, only the inode can match. A vanished entry gets all its keys.
    const keys = diskStat ? [inodeKey(entry.stat)] : vanishedKeys(entry)

    // Without birth times, a directory is recognized by the names in it.
    if (!diskStat && entry.item.type === 'folder' && !volume.birthTimes) {
      const names = Array.from(this.#deps.index.in(path), (child) => nameOf(child.path))
      keys.push(namesKey(names))
    }

    for (const key of keys) this.#departed.set(key, entry)
  }

  /**
   * Returns the origins by new path. Each origin is used at most once, across all calls. `renamedFrom` gives the old path
   * that the watcher's events suggest.
   */
  async claim(
    read: readonly { inspected: Inspected; item: Item | undefined }[],
    renamedFrom: (path: string) => string | undefined = () => undefined,
  ): Promise<Map<string, Origin>> {
    const origins = new Map<string, Origin>()
    if (this.#departed.size === 0) return origins

    // Parents come first, since their renames help to match their contents.
    const present = read.filter(({ item }) => item).sort((a, b) => a.inspected.path.length - b.inspected.path.length)

    // A match by inode takes precedence over a match by similarity.
    for (const { inspected } of present) {
      const origin = this.#claimFirst(inspected.path, [this.#byInode(inspected)])
      if (origin) origins.set(inspected.path, origin)
    }
    for (const { inspected, item } of present) {
      if (origins.has(inspected.path)) continue

      const origin = this.#claimFirst(inspected.path, await this.#byLikeness(inspected, item!))
      if (origin) origins.set(inspected.path, origin)
    }

    // The order of events is the weakest evidence.
    for (const { inspected, item } of present) {
      const oldPath = origins.has(inspected.path) || item!.type !== 'file' ? undefined : renamedFrom(inspected.path)
      const entry = oldPath === undefined ? undefined : this.#departed.get(pathKey(oldPath))
      const origin = entry?.item.type === 'file' && this.#claimFirst(inspected.path, [entry])
      if (origin) origins.set(inspected.path, origin)
    }

    return origins
  }

  /** Claims the first unclaimed candidate as the origin of `path`. */
  #claimFirst(path: string, candidates: (IndexEntry | undefined)[]): Origin | undefined {
    const entry = candidates.find((candidate) => candidate && candidate.path !== path && !this.#claimed.has(candidate))
    if (!entry) return undefined
    this.#claimed.add(entry)

    // `note` stores an entry under its path only if nothing was left at that path.
    const isVacated = this.#departed.get(pathKey(entry.path)) === entry
    const isCarried = entry.path === this.#formerPath(path)
    if (entry.item.type === 'folder') this.#oldDirectoryPaths.set(path, entry.path)

    // Free the keys now: editing the map, which comes next, is when a large rename needs the most memory.
    for (const key of vanishedKeys(entry)) if (this.#departed.peek(key) === entry) this.#departed.delete(key)

    return { entry, isCarried, isVacated }
  }

  #byInode({ diskStat, volume }: Inspected): IndexEntry | undefined {
    const entry = this.#departed.get(inodeKey(diskStat!)) ?? this.#departed.get(inodeKey(withRoundedId(diskStat!)))
    if (!entry || !volume.stableInodes) return undefined

    // Rounded inode numbers collide. Birth times still tell directories apart; a file is matched by content instead.
    if (isRounded(entry.stat.inode) && diskStat!.kind !== 'folder') return undefined

    return isSameObject(entry.stat, diskStat!) ? entry : undefined
  }

  /** The departed entries that resemble a path, the most likely one first. */
  async #byLikeness({ path, entry, diskStat, volume }: Inspected, item: Item): Promise<IndexEntry[]> {
    const isUnchanged =
      entry?.item.type === item.type && (item.type === 'folder' || hasSameBytes(entry.stat, diskStat!))
    if (isUnchanged) return []

    const [byNameAndContent, byContent] = contentKeys(path, item, diskStat!)
    const byFormerPath = entry ? undefined : pathKey(this.#formerPath(path))
    const keys = [byNameAndContent, byFormerPath, byContent]
    if (item.type === 'folder' && !volume.birthTimes) {
      const { names } = await this.#deps.inspector.list(path).catch(() => ({ names: [] }))
      if (names.length > 0) keys.push(namesKey(names))
    }

    const candidates: IndexEntry[] = []
    for (const key of keys) {
      const candidate = key === undefined ? undefined : this.#departed.get(key)
      if (candidate?.item.type === item.type) candidates.push(candidate)
    }
    return candidates
  }

  /** The path before its parent directory was renamed. If the parent was not, it is '', which matches no entry. */
  #formerPath(path: string): string {
    const directory = this.#oldDirectoryPaths.get(parentOf(path))
    return directory === undefined ? '' : pathIn(directory, nameOf(path))
  }
}

/**
 * True if both stats describe the same file or directory, which may have been edited. For files it needs stable inodes.
 * Pure.
 */
export function isSameObject(before: FileStat, diskStat: FileStat): boolean {
  // `hasSameBytes` compares the kind, size and fingerprint. A directory's fingerprint is its inode and birth time.
  if (diskStat.kind === 'folder') return !diskStat.isFingerprintWeak && hasSameBytes(before, diskStat)

  // The indexed file existed at its birth time or, if that is unknown, at its last change.
  const existedByMs = before.bornMs || before.changedMs
  const canCompareBirths = diskStat.bornMs !== undefined && existedByMs > 0
  if (!canCompareBirths) return hasSameBytes(before, diskStat)

  // A file that was born later only reuses the inode. Size and time would not show that: files from an archive can
  // have the same.
  return isSameInode(before, diskStat) && diskStat.bornMs! <= existedByMs
}

function isSameInode(before: FileStat, diskStat: FileStat): boolean {
  return before.kind === diskStat.kind && mayBeSameId(before.inode, diskStat.inode)
}

/** A lookup key for an inode. It omits the device, whose number may change with a restart. */
export function inodeKey({ kind, inode }: FileStat): string {
  return `${kind} ${inode}`
}

/** The stat with its inode number rounded to a double, as older versions indexed it. */
export function withRoundedId(stat: FileStat): FileStat {
  return typeof stat.inode === 'bigint' ? { ...stat, inode: Number(stat.inode) } : stat
}

function pathKey(path: string): string {
  return `path ${path}`
}

function vanishedKeys({ path, item, stat }: IndexEntry): string[] {
  return [inodeKey(stat), pathKey(path), ...contentKeys(path, item, stat)]
}

/** Keys by content and time; none for empty files, which are all alike. Times are rounded, as a FAT remount does. */
function contentKeys(path: string, item: Item, { mtimeMs }: FileStat): string[] {
  if (item.type === 'folder' || item.sizeBytes === 0) return []

  const key = `content ${keyOfBlock(item.cid)} ${Math.floor(mtimeMs / 2_000)}`
  return [`${key} ${nameOf(path)}`, key]
}

function namesKey(names: readonly string[]): string {
  return `names ${sha256Text(names.toSorted().join('/'), 'hex')}`
}
