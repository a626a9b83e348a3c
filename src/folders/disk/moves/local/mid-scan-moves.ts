// Detects a directory that took another's path after a batch was listed, as in `rm -r b; mv a b`. The batch then has
// only the new paths of the move. Reporting them would share the move as edits, followed by an unrelated deletion.
import { withAncestors } from '../../../map/moved-directories.ts'
import { type Inspected, isInaccessible } from '../../fs/inspector.ts'
import type { FileStat } from '../../fs/user-files.ts'
import { type FileIndex, type IndexEntry, parentOf } from '../../index/file-index.ts'
import type { DiskParts } from '../../parts.ts'
import { hasOtherInode } from '../../scan/walk.ts'

/** True if a directory's fingerprint (its inode and birth time) reliably differs from that in its index entry. */
function isOtherDirectory(entry: IndexEntry | undefined, diskStat: FileStat | undefined): boolean {
  if (entry?.stat.kind !== 'folder' || diskStat?.kind !== 'folder') return false
  return !diskStat.isFingerprintWeak && entry.stat.fingerprint !== diskStat.fingerprint
}

/**
 * True if one of the paths, or its parent, is a different object than the indexed one. Files count too, since the move
 * may have come between the stat of the parent and that of the file.
 */
export function hasReplacement(index: FileIndex, changed: readonly Inspected[]): boolean {
  const isOtherFile = ({ entry, diskStat }: Inspected): boolean =>
    Boolean(entry && diskStat && hasOtherInode(entry.stat, diskStat))
  const isOtherObject = (inspected: Inspected): boolean =>
    isOtherDirectory(inspected.entry, inspected.diskStat) || isOtherFile(inspected)
  if (changed.some(isOtherObject)) return true

  const parents = new Map(changed.map(({ path, parent }) => [parentOf(path), parent]))
  return parents.entries().some(([path, stat]) => path !== '' && isOtherDirectory(index.get(path), stat))
}

/** The changed paths that must wait for the next pass, because the watcher has queued their directory's old path. */
export async function movedMidScan(
  { index, inspector }: Pick<DiskParts, 'index' | 'inspector'>,
  changed: readonly Inspected[],
  queued: ReadonlySet<string>,
): Promise<Set<string>> {
  if (queued.size === 0 || !hasReplacement(index, changed)) return new Set()

  // The indexed directories that the watcher has queued outside this batch are the possible sources of a move.
  const paths = new Set(changed.map(({ path }) => path))
  const sourceFingerprints = new Set<string>()
  for (const path of queued.difference(paths)) {
    const stat = index.get(path)?.stat
    if (stat?.kind === 'folder') sourceFingerprints.add(stat.fingerprint)
  }
  if (sourceFingerprints.size === 0) return new Set()

  // Find the directories of this batch that are now one of those sources.
  const directoryOf = ({ path, diskStat }: Inspected): string => (diskStat?.kind === 'folder' ? path : parentOf(path))
  const directories = withAncestors(changed.map(directoryOf))

  const movedDirectories = new Set<string>()
  for (const directory of await inspector.at([...directories])) {
    if (isInaccessible(directory) || !isOtherDirectory(directory.entry, directory.diskStat)) continue
    if (sourceFingerprints.has(directory.diskStat!.fingerprint)) movedDirectories.add(directory.path)
  }

  const isInMovedDirectory = (path: string): boolean => !withAncestors([path]).isDisjointFrom(movedDirectories)
  return new Set(paths.values().filter(isInMovedDirectory))
}
