// Permissions and times of what is in a folder. They are in its map and not in its picture, so that files have the CIDs of `add`: whoever
// writes the picture out asks here.
import type { Attributes } from '../../content/files/system/disk.ts'
import type { Item } from '../types.ts'
import type { Nodes } from './nodes.ts'
import type { Directory } from './types.ts'

/** The mode of an uploaded file. Uploads have none, so that of a replaced file stays. */
export function modeAfter(replaced: Item | undefined): number {
  return replaced?.type === 'file' ? replaced.mode : 0o644
}

/** Of what is at and below a path. No machine can make a program here that has the rights of whoever runs this peer. */
export function attributesBelow(
  nodes: Nodes,
  top: Directory,
  path: readonly string[],
): (names: readonly string[]) => Promise<Attributes> {
  return async (names) => {
    const item = (await nodes.shownAt(top, [...path, ...names]))?.item
    if (!item || item.type === 'link') return {}
    return { mode: item.mode & 0o777, mtimeMs: item.type === 'file' ? item.mtimeMs : undefined }
  }
}
