// Decides which path a file or directory was renamed from, so that its versions follow it. An inode number alone proves nothing:
// file systems give it to the next new file.
import { Lru } from '../../../base/lru.ts'
import { keyOfBlock, sha256Text } from '../../../core/block.ts'
import type { Item } from '../../types.ts'
import { hasSameBytes } from '../decide.ts'
import { folderOf, type Known, type Memory, nameOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { type Looked, type Looking, pathIn } from '../fs/inspector.ts'
import type { Seen } from '../fs/user-files.ts'

export interface Origin {
  known: Known
  /** Only a directory above it was renamed. */
  isCarried: boolean
  /** Nothing took its place at the old path. */
  isVacated: boolean
}

/** Remembers the changes of a short time; `Origins` replaces it after that. */
export class Renames {
  readonly #deps: { memory: Memory; looking: Looking }
  /** A file has up to four keys. */
  readonly #departed = new Lru<string, Known>(4 * diskLimits.originsKept)
  readonly #claimed = new WeakSet<Known>()
  /** The old paths of directories, by their new ones. */
  readonly #directories = new Lru<string, string>(diskLimits.originsKept)

  constructor(deps: { memory: Memory; looking: Looking }) {
    this.#deps = deps
  }

  /** What was at this path may have moved. */
  note({ path, known, now, volume }: Looked): void {
    if (known?.tag === undefined || (now && volume.stableInodes && isSameObject(known.seen, now))) return
    const keys = [inodeKey(known.seen)]
    if (!now) keys.push(`path ${path}`, ...contentKeys(path, known.item, known.seen))
    if (!now && known.item.type === 'folder' && !volume.birthTimes)
      keys.push(namesKey(Array.from(this.#deps.memory.in(path), (child) => nameOf(child.path))))
    for (const key of keys) this.#departed.set(key, known)
  }

  /** By new path. No old path is given twice, also not by later calls. */
  async claim(read: readonly { looked: Looked; item: Item | undefined }[]): Promise<Map<string, Origin>> {
    const origins = new Map<string, Origin>()
    if (this.#departed.size === 0) return origins
    const present = read.filter(({ item }) => item).sort((a, b) => a.looked.path.length - b.looked.path.length)
    const take = ({ path }: Looked, candidates: (Known | undefined)[]): void => {
      const known = candidates.find((one) => one && one.path !== path && !this.#claimed.has(one))
      if (!known) return
      this.#claimed.add(known)
      const isVacated = this.#departed.get(`path ${known.path}`) === known
      origins.set(path, { known, isCarried: known.path === this.#formerPath(path), isVacated })
      if (known.item.type === 'folder') this.#directories.set(path, known.path)
    }
    // A file's own inode counts for more than another file's likeness.
    for (const { looked } of present) take(looked, [this.#byInode(looked)])
    for (const { looked, item } of present)
      if (!origins.has(looked.path)) take(looked, await this.#byLikeness(looked, item!))
    return origins
  }

  #byInode({ now, volume }: Looked): Known | undefined {
    const known = this.#departed.get(inodeKey(now!))
    return known && volume.stableInodes && isSameObject(known.seen, now!) ? known : undefined
  }

  async #byLikeness({ path, known, now, volume }: Looked, item: Item): Promise<(Known | undefined)[]> {
    if (known?.item.type === item.type && (item.type === 'folder' || hasSameBytes(known.seen, now!))) return []
    const [byName, byContent] = contentKeys(path, item, now!)
    const keys = [byName, !known && `path ${this.#formerPath(path)}`, byContent]
    if (item.type === 'folder' && !volume.birthTimes) {
      const { names } = await this.#deps.looking.list(path).catch(() => ({ names: [] }))
      if (names.length > 0) keys.push(namesKey(names))
    }
    return keys.map((key) => (key ? this.#departed.get(key) : undefined)).filter((one) => one?.item.type === item.type)
  }

  /** Empty unless its directory was renamed. */
  #formerPath(path: string): string {
    const directory = this.#directories.get(folderOf(path))
    return directory === undefined ? '' : pathIn(directory, nameOf(path))
  }
}

/** True if both looks are of one file or directory, which may have been edited. For files it needs stable inodes. Pure. */
export function isSameObject(before: Seen, now: Seen): boolean {
  if (now.kind === 'folder') return !now.isMarkWeak && hasSameBytes(before, now)
  // Files from an archive may share size and time, and one may get the inode of another that was deleted.
  if (now.bornMs !== undefined && before.changedMs > 0)
    return isSameInode(before, now) && now.bornMs <= before.changedMs
  return hasSameBytes(before, now)
}

function isSameInode(before: Seen, now: Seen): boolean {
  return before.kind === now.kind && before.inode === now.inode
}

/** Without the device, whose number may change with a restart. */
export function inodeKey({ kind, inode }: Seen): string {
  return `${kind} ${inode}`
}

/** Empty files are all alike. A remount rounds the times that FAT has answered from its cache. */
function contentKeys(path: string, item: Item, { mtimeMs }: Seen): string[] {
  if (item.type === 'folder' || item.sizeBytes === 0) return []
  const key = `content ${keyOfBlock(item.cid)} ${Math.floor(mtimeMs / 2_000)}`
  return [`${key} ${nameOf(path)}`, key]
}

function namesKey(names: readonly string[]): string {
  return `names ${sha256Text(names.toSorted().join('/'), 'hex')}`
}
