// Hashes paths for the table keys of the index, and caches recent hashes. The hashes are stored, so they must never
// change. The layout of the keys is in file-index.ts.
import { sha256Text } from '../../../core/block.ts'
import { diskLimits } from '../limits.ts'

/**
 * Caches hashes, since a path and its directory are hashed many times in a row. When this map is full, it replaces
 * `olderHashes` and a new one is started.
 */
let hashes = new Map<string, string>()
let olderHashes = hashes

/** A 128-bit hash in base64url. Keys use it because a path can be longer than a table allows. */
export function hashOf(text: string): string {
  const cached = hashes.get(text)
  if (cached !== undefined) return cached

  if (hashes.size >= diskLimits.hashesKept / 2) {
    olderHashes = hashes
    hashes = new Map()
  }

  const hash = olderHashes.get(text) ?? Buffer.from(sha256Text(text), 'latin1').toString('base64url', 0, 16)
  hashes.set(text, hash)
  return hash
}

/** The exclusive upper bound of the keys with this prefix, which must end in a slash. */
export function endOf(start: string): string {
  // '0' is the character after '/'.
  return `${start.slice(0, -1)}0`
}
