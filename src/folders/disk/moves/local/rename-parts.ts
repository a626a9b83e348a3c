// Matches old paths with new ones, for a rename that is too large for one change. The caller first adds all new paths.
// It then passes the vanished paths to `take`, one part at a time, and shares each part together with the new paths
// that it gets back. So no file appears deleted in between. Pure.
import { pathIn } from '../../fs/inspector.ts'
import type { FileStat } from '../../fs/user-files.ts'
import { nameOf, parentOf } from '../../index/file-index.ts'
import { inodeKey } from './renames.ts'

/**
 * The keys that match a renamed file. The second is for disks without stable inodes. The first includes the
 * modification time, so that a reused inode number does not match.
 */
function keysOf(path: string, stat: FileStat): string[] {
  if (stat.kind === 'folder') return []
  return [`${inodeKey(stat)} ${stat.mtimeMs}`, `${stat.sizeBytes} ${stat.mtimeMs} ${nameOf(path)}`]
}

/** A vanished path, with its last indexed stat. */
export interface GonePath {
  path: string
  stat: FileStat | undefined
}

export class RenameParts {
  /** The new paths that are in no part yet. */
  readonly unmatched = new Set<string>()
  readonly #newPathsByKey = new Map<string, string[]>()
  /** Maps old directory paths to new ones, inferred from where their contents have moved. */
  readonly #directories = new Map<string, string>()

  addNew(path: string, stat: FileStat | undefined): void {
    this.unmatched.add(path)
    if (!stat) return

    for (const key of keysOf(path, stat)) {
      const paths = this.#newPathsByKey.get(key)
      if (paths) paths.push(path)
      else this.#newPathsByKey.set(key, [path])
    }
  }

  /**
   * Returns the new paths of vanished ones, and removes them from `unmatched`. In `gone`, a directory must come after
   * its contents.
   */
  take(gone: readonly GonePath[]): string[] {
    const newPaths: string[] = []
    const withoutMatch: string[] = []

    // First match by stat. A directory's contents come before it, and show where it has moved.
    for (const gonePath of gone) {
      const target = this.#takeByStat(gonePath)
      if (target === undefined) withoutMatch.push(gonePath.path)
      else newPaths.push(target)
    }

    // Then match the rest by name. That needs the parent's new path, so the order is reversed to put directories first.
    for (const path of withoutMatch.reverse()) {
      const target = this.#takeByName(path)
      if (target !== undefined) newPaths.push(target)
    }

    return newPaths
  }

  /** Matches a file by its stat, and a directory by where its contents went. Also learns where the parent has moved. */
  #takeByStat({ path, stat }: GonePath): string | undefined {
    const target = this.#directories.get(path) ?? (stat && this.#match(path, stat))
    if (target === undefined) return undefined

    this.#directories.set(parentOf(path), parentOf(target))
    const wasUnmatched = this.unmatched.delete(target)
    return wasUnmatched ? target : undefined
  }

  /** Edited files and empty directories match no key, so this looks for their names in their parent's new directory. */
  #takeByName(path: string): string | undefined {
    const newParent = this.#directories.get(parentOf(path))
    if (newParent === undefined) return undefined

    const target = pathIn(newParent, nameOf(path))
    if (!this.unmatched.has(target)) return undefined

    this.unmatched.delete(target)
    this.#directories.set(path, target)
    return target
  }

  #match(path: string, stat: FileStat): string | undefined {
    for (const key of keysOf(path, stat)) {
      const candidates = this.#newPathsByKey.get(key) ?? []

      while (candidates.length > 0) {
        const candidate = candidates.pop()!
        if (this.unmatched.has(candidate)) return candidate
      }
    }
    return undefined
  }
}
