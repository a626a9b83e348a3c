// Finds a set-aside file (see asides.ts) by its content and modification time, so that a rename can move that file
// instead of writing it again. Files are identified by their random names.

import type { Wanted } from '../../types.ts'
import { type Aside, nameOf } from '../index/file-index.ts'

export class ReusableAsides {
  readonly #filesByKey = new Map<string, Set<string>>()
  readonly #keysByFile = new Map<string, string[]>()

  add(aside: Aside): void {
    // A database that had a write-ahead log cannot be reused: without the log, it differs from the shared content.
    const isReusable = aside.mtimeMs !== undefined && aside.stat.journal === undefined
    if (!isReusable) return

    const keys = reuseKeysOf(aside)
    this.#keysByFile.set(aside.file, keys)
    for (const key of keys) {
      const sameContent = this.#filesByKey.get(key) ?? new Set<string>()
      this.#filesByKey.set(key, sameContent.add(aside.file))
    }
  }

  delete(file: string): void {
    for (const key of this.#keysByFile.get(file) ?? []) {
      const sameContent = this.#filesByKey.get(key)
      sameContent?.delete(file)
      if (sameContent?.size === 0) this.#filesByKey.delete(key)
    }
    this.#keysByFile.delete(file)
  }

  find({ path, item }: Wanted): string | undefined {
    if (item?.type !== 'file' || this.#filesByKey.size === 0) return undefined
    return reuseKeysOf({ path, ...item })
      .map((key) => this.#filesByKey.get(key)?.values().next().value)
      .find(Boolean)
  }
}

/** The lookup keys for reusing a file, best first: among equal files, the one with the same name was probably moved. */
function reuseKeysOf({ path, cid, mtimeMs }: Pick<Aside, 'path' | 'cid' | 'mtimeMs'>): string[] {
  const key = `${Buffer.from(cid!.bytes).toString('latin1')} ${mtimeMs}`
  return [`${key} ${nameOf(path)}`, key]
}
