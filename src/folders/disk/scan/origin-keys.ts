// The keys under which origins.ts remembers the index entry of a path, to find it again after a rename.
import { keyOfBlock, sha256Text } from '../../../core/block.ts'
import type { Content } from '../decide.ts'
import type { FileStat } from '../fs/user-files.ts'
import { nameOf } from '../index/file-index.ts'

/** The step of modification times on FAT. */
export const fatTimeStepMs = 2_000

/** What identifies an item: the content of a file or link, or the names in a directory. */
export type Identity = Content | string[]

export const isDirectory = (identity: Identity): identity is string[] => Array.isArray(identity)

export function inodeKey({ kind, device, inode }: FileStat): string {
  return `${kind} ${device} ${inode}`
}

export function pathKey(path: string): string {
  return `path ${path}`
}

export function undatedKey({ cid }: Content): string {
  return `undated ${keyOfBlock(cid)}`
}

/** Two keys for a file's content and time, or for the names in a directory: one with the item's name, one without. */
export function contentKeys(path: string, { mtimeMs }: FileStat, identity: Identity): string[] {
  // Round the time down to FAT's 2 s steps. FAT reports finer times from its cache, but only until a remount.
  const key = isDirectory(identity)
    ? sha256Text(identity.toSorted().join('/'), 'hex')
    : `${keyOfBlock(identity.cid)} ${Math.floor(mtimeMs / fatTimeStepMs)}`
  return [`${key} ${nameOf(path)}`, key]
}
