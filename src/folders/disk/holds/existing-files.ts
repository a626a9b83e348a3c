// Decides what happens to a file that is already in a directory when a folder is opened there. A file that this machine
// has not synchronized in that directory is never deleted or overwritten, and never displaces a current version. Pure.
import type { CID } from 'multiformats/cid'
import { machineOfCopy } from '../../map/conflict-names.ts'
import { machineOf } from '../../map/entries.ts'
import type { Item, PathVersion } from '../../types.ts'
import type { Inspected } from '../fs/inspected.ts'
import type { FileStat } from '../fs/user-files.ts'

export interface Existing {
  diskStat: FileStat
  /** The retained versions of its path, the current ones included. */
  versions: readonly PathVersion[]
  /** The directory was synchronized before, and the file appeared there while the folder was closed. */
  hasAppeared: boolean
}

export type Fate =
  /** The folder has nothing current at this path, so the file is left to the scan. */
  | { is: 'new' }
  /**
   * The file equals `version`, which is the current one, or an old one of a path that has since been deleted or has
   * newer content.
   */
  | { is: 'current' | 'deleted' | 'outdated'; version: PathVersion }
  /** The folder has other content at this path, and no retained version matches the file. */
  | { is: 'different' }

/** True if `fateOf` needs the file's CID. */
export function needsHash(existing: Existing): boolean {
  return candidatesOf(existing).some(({ item }) => item.type !== 'folder')
}

export function fateOf(existing: Existing, cid: CID | undefined): Fate {
  const matches = candidatesOf(existing).filter(({ item }) => item.type === 'folder' || item.cid.equals(cid))
  const current = matches.find(({ isCurrent }) => isCurrent)
  if (current) return { is: 'current', version: current }

  const hasCurrentVersion = existing.versions.some(({ isCurrent }) => isCurrent)
  if (matches[0]) return { is: hasCurrentVersion ? 'outdated' : 'deleted', version: matches[0] }
  return { is: hasCurrentVersion ? 'different' : 'new' }
}

/** True for an unindexed file that is named as this machine's conflict copy, as baseline.ts creates them. */
export function isOwnConflictCopy({ path, entry, diskStat }: Inspected, writer: string): boolean {
  return !entry && diskStat?.kind !== 'folder' && machineOfCopy(path) === machineOf({ writer })
}

/** The versions that the file may equal, judging by its kind, size and time. */
function candidatesOf({ diskStat, versions, hasAppeared }: Existing): PathVersion[] {
  const isAlike = (item: Item): boolean =>
    item.type === diskStat.kind && (item.type !== 'file' || item.sizeBytes === diskStat.sizeBytes)
  return versions.filter(
    ({ item, isCurrent }) => isAlike(item) && (isCurrent || mayBeCopyOf(item, diskStat, hasAppeared)),
  )
}

/**
 * True if a file with the content of an old version counts as a copy of it. Copying often resets modification times, so
 * they must match only for an empty file, or a file that appeared while the folder was closed.
 */
function mayBeCopyOf(item: Item, diskStat: FileStat, hasAppeared: boolean): boolean {
  if (item.type !== 'file') return !hasAppeared
  if (hasAppeared) return item.mtimeMs === diskStat.mtimeMs
  // FAT and archives round times to two seconds.
  return item.sizeBytes > 0 || Math.abs(item.mtimeMs - diskStat.mtimeMs) < 2_000
}
