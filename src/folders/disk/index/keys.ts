// The parts of the table keys under which a disk remembers its paths. Paths are hashed, and recent hashes are cached.
// Which rows exist is decided in known.ts.
import { sha256Text } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'

/** A path is asked for many times while something is done there, and its folder with each path in it. The older half goes at once. */
let hashes = new Map<string, string>()
let olderHashes = hashes

/** Paths may be longer than the keys of a table. */
export function hashOf(text: string): string {
  const known = hashes.get(text)
  if (known !== undefined) return known
  if (hashes.size >= limits.folderHashesKept / 2) {
    olderHashes = hashes
    hashes = new Map()
  }
  const hash = olderHashes.get(text) ?? Buffer.from(sha256Text(text), 'latin1').toString('base64url', 0, 16)
  hashes.set(text, hash)
  return hash
}

/** What follows all keys that begin so, which end in a slash. */
export function endOf(start: string): string {
  return `${start.slice(0, -1)}0`
}
