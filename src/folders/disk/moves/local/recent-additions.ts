// Remembers the paths that were recently added to a folder's directory, and finds those that may be copies of a deleted
// entry.
import type { Clock } from '../../../../base/clock.ts'
import { Lru } from '../../../../base/lru.ts'
import { keyOfBlock } from '../../../../core/block.ts'
import type { Item } from '../../../types.ts'
import type { FileStat } from '../../fs/user-files.ts'
import { type IndexEntry, nameOf } from '../../index/file-index.ts'
import { diskLimits } from '../../limits.ts'

/** A copy that is older than this does not count as a move. */
const copyMostMs = 600_000

/** The most additions that are remembered for one name and content. */
const namesakesMax = 32

export interface Addition {
  path: string
  /** The monotonic time of the addition. */
  atMs: number
  mtimeMs: number
  /** It has been matched with a deletion, and cannot be the new path of another. */
  isClaimed: boolean
}

export interface Search {
  /** Accept a copy whose modification time is later than the original's. */
  mayBeNewer: boolean
}

export class RecentAdditions {
  readonly #deps: { clock: Clock }
  /** The additions under each key of `keysOf`, oldest first. */
  readonly #byKey = new Lru<string, Addition[]>(diskLimits.originsKept)

  constructor(deps: { clock: Clock }) {
    this.#deps = deps
  }

  get isEmpty(): boolean {
    return this.#byKey.size === 0
  }

  add(path: string, item: Item, stat: FileStat, atMs: number): void {
    const addition = { path, atMs, mtimeMs: stat.mtimeMs, isClaimed: false }

    for (const key of keysOf(path, item, stat)) {
      const others = this.#byKey.get(key)?.filter((other) => other.path !== path) ?? []
      const latest = others.slice(-(namesakesMax - 1))
      this.#byKey.set(key, latest.concat(addition))
    }
  }

  /**
   * The recent, unclaimed additions that may be copies of a deleted entry. `lookupPath` is the old path of a file, or
   * the presumed new path of a directory.
   */
  copiesOf(deleted: IndexEntry, lookupPath: string, search: Search): Addition[] {
    const keys = keysOf(lookupPath, deleted.item, deleted.stat)
    const copies = keys.flatMap((key) => copiesAmong(this.#byKey.get(key) ?? [], deleted, search))

    const isRecent = ({ atMs }: Addition): boolean => this.#deps.clock.monotonicMs() - atMs <= copyMostMs
    return copies.filter((addition) => isRecent(addition) && !addition.isClaimed)
  }
}

/** The additions under one key that may be copies of a deleted entry. For a file, the latest comes first. */
function copiesAmong(additions: Addition[], { path, item, stat }: IndexEntry, { mayBeNewer }: Search): Addition[] {
  // A file that was added before the deleted one is not its copy.
  const ownPosition = additions.findIndex((addition) => addition.path === path)
  const later = ownPosition < 0 ? additions : additions.slice(ownPosition + 1)
  if (item.type === 'folder') return later

  // A full list may have lost the real copy, so only an equal modification time is trusted.
  const isListFull = additions.length >= namesakesMax
  const acceptsNewer = mayBeNewer && !isListFull
  const fits = ({ mtimeMs }: Addition): boolean => mtimeMs === stat.mtimeMs || (acceptsNewer && mtimeMs > stat.mtimeMs)
  return later.filter(fits).reverse()
}

/**
 * The keys that match the old and the new path of a move. A file has one for its content, time and inode, and, unless
 * it is empty, one for its content and name. A directory's only key is the given path.
 */
function keysOf(path: string, item: Item, { mtimeMs, inode }: FileStat): string[] {
  if (item.type === 'folder') return [`directory ${path}`]

  const content = keyOfBlock(item.cid)
  const keys: string[] = []
  if (inode !== undefined) keys.push(`${content} ${mtimeMs} ${inode}`)
  if (item.sizeBytes > 0) keys.push(`${content}/${nameOf(path)}`)
  return keys
}
