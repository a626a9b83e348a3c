// Divides a rename that is too large for one change into parts. Each part has both the old and the new paths of its
// files, so that the files never appear deleted in between. Of the remaining parts, only the paths are kept in memory.
// Pure.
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

    for (const { path, stat } of gone) {
      const target = this.#directories.get(path) ?? (stat && this.#match(path, stat))
      if (target !== undefined) this.#directories.set(parentOf(path), parentOf(target))

      if (target !== undefined && this.unmatched.has(target)) {
        this.unmatched.delete(target)
        newPaths.push(target)
      } else {
        withoutMatch.push(path)
      }
    }

    // The reverse order puts a directory before its contents, which need its new path.
    for (const path of withoutMatch.reverse()) {
      const target = this.#takeByName(path)
      if (target !== undefined) newPaths.push(target)
    }

    return newPaths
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
