// Decides what becomes of a file that is already in a directory when a folder is opened there. Nothing that this machine has not
// synchronized in that directory is deleted or overwritten, and nothing of it displaces a current version. Pure.
import type { CID } from 'multiformats/cid'
import { machineOfCopy } from '../../map/conflict-names.ts'
import { machineOf } from '../../map/entries.ts'
import type { Item, PathVersion } from '../../types.ts'
import type { Looked } from '../fs/inspector.ts'
import type { Seen } from '../fs/user-files.ts'

export interface Existing {
  now: Seen
  /** The retained versions of its path, the current ones included. */
  versions: readonly PathVersion[]
  /** It came into a directory that was synchronized before, while the folder was closed. */
  hasAppeared: boolean
}

export type Fate =
  /** The scan shares it, or finds that the folder has it. */
  | { is: 'new' }
  | { is: 'current' | 'deleted' | 'outdated'; version: PathVersion }
  /** The folder has other content at its path, and has never had this. */
  | { is: 'different' }

/** True if `fateOf` needs the file's CID. */
export function needsHash(existing: Existing): boolean {
  return candidatesOf(existing).some(({ item }) => item.type !== 'folder')
}

export function fateOf(existing: Existing, cid: CID | undefined): Fate {
  const matches = candidatesOf(existing).filter(({ item }) => item.type === 'folder' || item.cid.equals(cid))
  const current = matches.find(({ isCurrent }) => isCurrent)
  if (current) return { is: 'current', version: current }
  const isTaken = existing.versions.some(({ isCurrent }) => isCurrent)
  if (matches[0]) return { is: isTaken ? 'outdated' : 'deleted', version: matches[0] }
  return { is: isTaken ? 'different' : 'new' }
}

/** True for a new file with a name that the baseline gives. */
export function isOwnConflictCopy({ path, known, now }: Looked, writer: string): boolean {
  return !known && now?.kind !== 'folder' && machineOfCopy(path) === machineOf({ writer })
}

function candidatesOf({ now, versions, hasAppeared }: Existing): PathVersion[] {
  const isAlike = (item: Item): boolean =>
    item.type === now.kind && (item.type !== 'file' || item.sizeBytes === now.sizeBytes)
  return versions.filter(({ item, isCurrent }) => isAlike(item) && (isCurrent || mayBeCopyOf(item, now, hasAppeared)))
}

/**
 * Copying often resets modification times, so equal content normally suffices. It proves nothing for an empty file, or for one
 * that is known to have appeared while the folder was closed.
 */
function mayBeCopyOf(item: Item, now: Seen, hasAppeared: boolean): boolean {
  if (item.type !== 'file') return !hasAppeared
  if (hasAppeared) return item.mtimeMs === now.mtimeMs
  // FAT and archives round times to two seconds.
  return item.sizeBytes > 0 || Math.abs(item.mtimeMs - now.mtimeMs) < 2_000
}
