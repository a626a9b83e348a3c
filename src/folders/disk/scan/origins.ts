// Recognizes a renamed file or directory at its new path. It keeps the mode and time that the disk cannot store, and where inodes
// prove that it is the same file it is not read again.

import type { Clock } from '../../../base/clock.ts'
import { Lru } from '../../../base/lru.ts'
import { keyOfBlock, sha256Text } from '../../../core/block.ts'
import { times } from '../../../core/times.ts'
import { type Content, isUntouched } from '../decide.ts'
import { type Known, type Memory, nameOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { Looked, Looking } from '../fs/inspector.ts'
import { Renames } from './renames.ts'
import type { Seen } from '../fs/user-files.ts'

interface OriginsDeps {
  memory: Memory
  looking: Looking
  clock: Clock
}

export class Origins {
  renames: Renames
  readonly #deps: OriginsDeps
  #departed = new Lru<string, Known>(diskLimits.originsKept)
  #notedAtMs = 0

  constructor(deps: OriginsDeps) {
    this.renames = new Renames(deps)
    this.#deps = deps
  }

  /** What was at this path may have moved. */
  note(looked: Looked): void {
    const { path, known, volume } = looked
    if (known?.tag === undefined) return
    this.renames.note(looked)
    const { item, seen } = known
    const keys = [inodeKey(seen)]
    if (item.type !== 'link' && (!volume.modes || item.mode !== seen.mode || volume.timeStepMs > 1)) {
      const names = item.type === 'folder' ? Array.from(this.#deps.memory.in(path), (each) => nameOf(each.path)) : []
      keys.push(`path ${path}`, ...contentKeys(path, seen, item.type === 'file' ? item : names))
      // A remount turns a date outside the disk's range into any other.
      if (item.type === 'file' && known.losses?.includes('date')) keys.push(`undated ${keyOfBlock(item.cid)}`)
    }
    for (const key of keys) {
      const other = this.#departed.get(key)
      // Of two that cannot be told apart, the more private one counts.
      if (!other || key === keys[0] || other.path === path || openness(known) <= openness(other))
        this.#departed.set(key, known)
    }
    this.#notedAtMs = this.#deps.clock.monotonicMs()
  }

  /** The file itself, untouched: only a directory above it was renamed. */
  unchanged({ now, volume }: Looked): Known | undefined {
    const origin = now?.kind === 'file' && volume.stableInodes ? this.#departed.get(inodeKey(now)) : undefined
    return origin && now && isUntouched(origin.seen, now) ? origin : undefined
  }

  /** What the entry at a path was before. A directory is identified by the names in it. */
  of({ path, known, volume }: Looked, now: Seen, identity: Content | string[]): Known | undefined {
    const isKnown = known?.tag !== undefined
    // Without stable inodes, two files of the same time have the same mark.
    const isSameFile = known?.seen.mark === now.mark && (volume.stableInodes || hasContent(known, identity))
    if ((volume.modes && this.#departed.size === 0) || (isKnown && (now.kind === 'folder' || isSameFile))) return known
    const byInode = volume.modes ? undefined : this.#departed.get(inodeKey(now))
    const [byName, byContent] = contentKeys(path, now, identity).map((key) => this.#departed.get(key))
    if (byInode?.seen.mtimeMs === now.mtimeMs && hasContent(byInode, identity)) return byInode
    const undated = Array.isArray(identity) ? undefined : this.#departed.get(`undated ${keyOfBlock(identity.cid)}`)
    return (
      byName ??
      byContent ??
      (volume.modes ? undefined : this.#stored(now, identity)) ??
      known ??
      undated ??
      this.#departed.get(`path ${path}`) ??
      byInode
    )
  }

  /** The old path may have been noticed before a restart, or not yet. */
  #stored({ mtimeMs }: Seen, identity: Content | string[]): Known | undefined {
    if (Array.isArray(identity)) return undefined
    return this.#deps.memory.unstored(identity.cid).find(({ seen }) => Math.abs(seen.mtimeMs - mtimeMs) < 2_000)
  }

  /** To be called between passes. */
  expire(): void {
    if (this.#deps.clock.monotonicMs() - this.#notedAtMs <= times.folderOriginsMs) return
    this.#departed = new Lru(diskLimits.originsKept)
    this.renames = new Renames(this.#deps)
  }
}

function hasContent({ item }: Known, identity: Content | string[]): boolean {
  return Array.isArray(identity) || (item.type !== 'folder' && item.cid.equals(identity.cid))
}

function inodeKey({ kind, device, inode }: Seen): string {
  return `${kind} ${device} ${inode}`
}

function contentKeys(path: string, { mtimeMs }: Seen, identity: Content | string[]): string[] {
  // A remount rounds the times that FAT has answered from its cache.
  const key = Array.isArray(identity)
    ? sha256Text(identity.toSorted().join('/'), 'hex')
    : `${keyOfBlock(identity.cid)} ${Math.floor(mtimeMs / 2_000)}`
  return [`${key} ${nameOf(path)}`, key]
}

function openness({ item }: Known): number {
  return item.type === 'link' ? 0 : item.mode & 0o077
}
