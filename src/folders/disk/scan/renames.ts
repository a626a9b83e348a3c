// Decides which path a file or directory was renamed from, so that its versions follow it. An inode number alone proves
// nothing: file systems give a deleted file's number to the next new file.

import { Lru } from '../../../base/lru.ts'
import { isRounded, mayBeSameId } from '../../../content/files/system/file-id.ts'
import { keyOfBlock, sha256Text } from '../../../core/block.ts'
import type { Item } from '../../types.ts'
import { hasSameBytes } from '../decide.ts'
import { type Inspected, type Inspector, pathIn } from '../fs/inspector.ts'
import type { FileStat } from '../fs/user-files.ts'
import { type FileIndex, type IndexEntry, nameOf, parentOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'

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
  readonly #claimed = new WeakSet<IndexEntry>()
  /** The old paths of directories, by their new ones. */
  readonly #directories = new Lru<string, string>(diskLimits.originsKept)

  constructor(deps: { index: FileIndex; inspector: Inspector }) {
    this.#deps = deps
  }

  /** Records a changed path as the possible source of a rename. */
  note({ path, entry, now, volume }: Inspected): void {
    if (entry?.tag === undefined || (now && volume.stableInodes && isSameObject(entry.stat, now))) return
    const keys = now ? [inodeKey(entry.stat)] : vanishedKeys(entry)
    if (!now && entry.item.type === 'folder' && !volume.birthTimes)
      keys.push(namesKey(Array.from(this.#deps.index.in(path), (child) => nameOf(child.path))))
    for (const key of keys) this.#departed.set(key, entry)
  }

  /** Returns the origins by new path. Each origin is used at most once, across all calls. */
  async claim(read: readonly { inspected: Inspected; item: Item | undefined }[]): Promise<Map<string, Origin>> {
    const origins = new Map<string, Origin>()
    if (this.#departed.size === 0) return origins
    const present = read.filter(({ item }) => item).sort((a, b) => a.inspected.path.length - b.inspected.path.length)
    const take = ({ path }: Inspected, candidates: (IndexEntry | undefined)[]): void => {
      const entry = candidates.find((one) => one && one.path !== path && !this.#claimed.has(one))
      if (!entry) return
      this.#claimed.add(entry)
      const isVacated = this.#departed.get(`path ${entry.path}`) === entry
      origins.set(path, { entry, isCarried: entry.path === this.#formerPath(path), isVacated })
      if (entry.item.type === 'folder') this.#directories.set(path, entry.path)
      // Free the keys now: editing the map, which comes next, is when a large rename needs the most memory.
      for (const key of vanishedKeys(entry)) if (this.#departed.peek(key) === entry) this.#departed.delete(key)
    }
    // A match by inode takes precedence over a match by similarity.
    for (const { inspected } of present) take(inspected, [this.#byInode(inspected)])
    for (const { inspected, item } of present)
      if (!origins.has(inspected.path)) take(inspected, await this.#byLikeness(inspected, item!))
    return origins
  }

  #byInode({ now, volume }: Inspected): IndexEntry | undefined {
    const entry = this.#departed.get(inodeKey(now!)) ?? this.#departed.get(inodeKey(withRoundedId(now!)))
    // Rounded inode numbers collide. Birth times still tell directories apart; a file is matched by content instead.
    if (isRounded(entry?.stat.inode) && now!.kind !== 'folder') return undefined
    return entry && volume.stableInodes && isSameObject(entry.stat, now!) ? entry : undefined
  }

  async #byLikeness({ path, entry, now, volume }: Inspected, item: Item): Promise<(IndexEntry | undefined)[]> {
    if (entry?.item.type === item.type && (item.type === 'folder' || hasSameBytes(entry.stat, now!))) return []
    const [byName, byContent] = contentKeys(path, item, now!)
    const keys = [byName, !entry && `path ${this.#formerPath(path)}`, byContent]
    if (item.type === 'folder' && !volume.birthTimes) {
      const { names } = await this.#deps.inspector.list(path).catch(() => ({ names: [] }))
      if (names.length > 0) keys.push(namesKey(names))
    }
    return keys.map((key) => (key ? this.#departed.get(key) : undefined)).filter((one) => one?.item.type === item.type)
  }

  /** The path before its parent directory was renamed; empty if the parent was not. */
  #formerPath(path: string): string {
    const directory = this.#directories.get(parentOf(path))
    return directory === undefined ? '' : pathIn(directory, nameOf(path))
  }
}

/** True if both stats describe the same file or directory, which may have been edited. For files it needs stable inodes. Pure. */
export function isSameObject(before: FileStat, now: FileStat): boolean {
  if (now.kind === 'folder') return !now.isFingerprintWeak && hasSameBytes(before, now)
  // Compare birth times if they are known. Files from an archive may have the same size and modification time, and one
  // may reuse the inode of another that was deleted.
  const existedMs = before.bornMs || before.changedMs
  if (now.bornMs !== undefined && existedMs > 0) return isSameInode(before, now) && now.bornMs <= existedMs
  return hasSameBytes(before, now)
}

function isSameInode(before: FileStat, now: FileStat): boolean {
  return before.kind === now.kind && mayBeSameId(before.inode, now.inode)
}

/** A lookup key for an inode. It omits the device, whose number may change with a restart. */
export function inodeKey({ kind, inode }: FileStat): string {
  return `${kind} ${inode}`
}

/** The stat with its inode number rounded to a double, as older versions indexed it. */
export function withRoundedId(stat: FileStat): FileStat {
  return typeof stat.inode === 'bigint' ? { ...stat, inode: Number(stat.inode) } : stat
}

function vanishedKeys({ path, item, stat }: IndexEntry): string[] {
  return [inodeKey(stat), `path ${path}`, ...contentKeys(path, item, stat)]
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
