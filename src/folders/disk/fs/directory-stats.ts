// What watch-tree.ts can learn from a directory's metadata on Linux: whether it is still the same directory, and
// whether it has subdirectories.
import { lstatSync } from 'node:fs'
import { lstat, statfs } from 'node:fs/promises'

const readAndSearchBits = 0o555n

/** A string that changes when a directory is replaced, or may have become readable. Undefined if none is reliable. */
export function identityOf(path: string): string | undefined {
  // Inode numbers are reused at once, so only the birth time distinguishes a directory from its replacement.
  const stats = lstatSync(path, { bigint: true, throwIfNoEntry: false })
  if (!stats?.birthtimeNs) return undefined

  // Until the file system's clock has moved on, a replacement could get the same birth time. A later ctime shows that
  // it has.
  const hasClockAdvanced = stats.ctimeNs > stats.birthtimeNs
  if (!hasClockAdvanced) return undefined

  return [stats.dev, stats.ino, stats.birthtimeNs, stats.uid, stats.gid, stats.mode & readAndSearchBits].join()
}

/** ext4, XFS and tmpfs. There a directory has two links, plus one for each subdirectory. */
const typesCountingLinks = [0xef53, 0x58465342, 0x01021994]

/** The device of a path if its file system is one of `typesCountingLinks`. */
export async function deviceCountingLinks(path: string): Promise<number | undefined> {
  const { type } = await statfs(path)
  if (!typesCountingLinks.includes(type)) return undefined

  const { dev } = await lstat(path)
  return dev
}

/** True if the link count proves that a directory has no subdirectories. `device` comes from `deviceCountingLinks`. */
export function isKnownLeaf(path: string, device: number | undefined): boolean {
  if (device === undefined) return false

  const { nlink, dev } = lstatSync(path)
  return nlink === 2 && dev === device
}
