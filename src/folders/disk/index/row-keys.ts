// The table keys of one folder's index (file-index.ts). A path's key is the hash of its parent and the hash of its
// name, so the rows of one directory are adjacent.
import type { Wanted } from '../../types.ts'
import { hashOf } from './keys.ts'
import type { IndexEntry } from './rows.ts'

export class RowKeys {
  readonly #prefix: string

  constructor(prefix: string) {
    this.#prefix = prefix
  }

  /** Adds the folder's prefix. */
  at(name: string): string {
    return this.#prefix + name
  }

  // Build keys with `join`, because V8 keeps every part of a concatenated string in memory, and a move makes four keys
  // per file.
  entry(path: string): string {
    return [this.#prefix, 'known/', pathKey(path)].join('')
  }

  wanted({ path, item }: Pick<Wanted, 'path' | 'item'>): string {
    return this.queued(path, item ? 'write' : 'removal')
  }

  /**
   * The key of a queued change. Keys of one directory are adjacent, so that the directory is inspected and synced only
   * once, and a batch changes few pages of the table.
   */
  queued(path: string, kind: 'write' | 'removal'): string {
    let depth = 1
    for (let at = path.indexOf('/'); at >= 0; at = path.indexOf('/', at + 1)) depth++

    // Removals sort first, deepest first. Writes follow, parents first. The offsets give all depths four digits.
    const order = kind === 'write' ? `1/${1_000 + depth}` : `0/${9_999 - depth}`
    return [this.#prefix, 'wanted/', order, '/', pathKey(path)].join('')
  }

  aside(file: string): string {
    return `${this.#prefix}aside/${file}`
  }
}

/**
 * The key, without the folder's prefix, of a file whose unusual mode or date the disk cannot store; undefined for any
 * other entry.
 */
export function unstoredKey(entry: IndexEntry | undefined): string | undefined {
  if (entry?.item.type !== 'file') return undefined
  const { path, item, stat, losses } = entry
  const permissions = item.mode & 0o777
  const isUnstored = (permissions !== stat.mode && permissions !== 0o644) || losses?.includes('date')
  return isUnstored ? `unstored/${hashOf(`${item.cid}`)}/${hashOf(path)}` : undefined
}

export function pathKey(path: string): string {
  const lastSlash = path.lastIndexOf('/')
  const parent = path.slice(0, Math.max(0, lastSlash))
  const name = path.slice(lastSlash + 1)
  return `${hashOf(parent)}/${hashOf(name)}`
}
