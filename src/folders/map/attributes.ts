// The permissions and modification times of a folder's files. They are stored in the map and not in the UnixFS tree, so
// that files have the same CIDs as with `add`. Code that writes the UnixFS tree to a disk looks them up here.
import type { Attributes } from '../../content/files/system/disk.ts'
import type { Item } from '../types.ts'
import type { Nodes } from './nodes.ts'
import type { Directory } from './types.ts'

/** The mode of an uploaded file. Uploads carry no mode, so a replaced file keeps its own. */
export function modeAfter(replaced: Item | undefined): number {
  return replaced?.type === 'file' ? replaced.mode : 0o644
}

/**
 * Returns a lookup of the attributes at and below a path. The setuid and setgid bits are dropped, so that another
 * machine cannot create a program that runs with the rights of this peer's user.
 */
export function attributesBelow(
  nodes: Nodes,
  top: Directory,
  path: readonly string[],
): (names: readonly string[]) => Promise<Attributes> {
  return async (names) => {
    const shown = await nodes.shownAt(top, [...path, ...names])
    const item = shown?.item
    if (!item || item.type === 'link') return {}
    return { mode: item.mode & 0o777, mtimeMs: item.type === 'file' ? item.mtimeMs : undefined }
  }
}
