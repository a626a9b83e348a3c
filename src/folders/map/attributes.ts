// The permissions and modification times of a folder's files. They are stored in the map and not in the UnixFS tree, so
// that files have the same CIDs as with `add`. Code that writes the UnixFS tree to a disk looks them up here.
import type { Attributes } from '../../content/files/system/disk.ts'
import { sha256Text } from '../../core/block.ts'
import type { Item } from '../types.ts'
import type { Nodes } from './nodes.ts'
import type { Directory } from './types.ts'

/** The mode of an uploaded file. Uploads carry no mode, so a replaced file keeps its own. */
export function modeAfter(replaced: Item | undefined): number {
  return replaced?.type === 'file' ? replaced.mode : 0o644
}

export interface StampedAttributes extends Attributes {
  /** Of a directory. It changes with anything below it, modes and times included, and reveals nothing else. */
  stamp?: string | undefined
}

const stampOf = ({ names }: Directory): string => sha256Text(`stamp ${names}`, 'hex').slice(0, 16)

/**
 * Returns a lookup of the attributes at and below a path. The setuid and setgid bits are dropped, so that another
 * machine cannot create a program that runs with the rights of this peer's user.
 */
export function attributesBelow(
  nodes: Nodes,
  top: Directory,
  path: readonly string[],
): (names: readonly string[]) => Promise<StampedAttributes> {
  return async (names) => {
    if (path.length + names.length === 0) return { stamp: stampOf(top) }

    const shown = await nodes.shownAt(top, [...path, ...names])
    const item = shown?.item
    if (!item || item.type === 'link') return {}

    const mode = item.mode & 0o777
    return item.type === 'file' ? { mode, mtimeMs: item.mtimeMs } : { mode, stamp: shown.below && stampOf(shown.below) }
  }
}
