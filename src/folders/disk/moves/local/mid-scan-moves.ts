// Detects a directory that took another's path in the middle of a scan. The race is:
// 1. The user runs `rm -r b`. The watcher reports `b` and `b/x`, and the scan takes those paths as its batch.
// 2. The user runs `mv a b`. The watcher queues `a` for the next pass.
// 3. The scan inspects `b/x`, and finds the file that was `a/x`.
// The batch has only the new paths of the move. Reporting them would share the move as edits in `b`, followed by an
// unrelated deletion of `a`. So they wait for the next pass, which sees both ends of the move.
import { withAncestors } from '../../../map/moved-directories.ts'
import { type Inspected, isInaccessible } from '../../fs/inspected.ts'
import type { FileStat } from '../../fs/user-files.ts'
import { type FileIndex, type IndexEntry, parentOf } from '../../index/file-index.ts'
import type { DiskParts } from '../../parts.ts'
import { hasOtherInode } from '../../scan/walk.ts'

/** True if a directory's fingerprint (its inode and birth time) reliably differs from that in its index entry. */
function hasNewDirectoryFingerprint(entry: IndexEntry | undefined, diskStat: FileStat | undefined): boolean {
  if (entry?.stat.kind !== 'folder' || diskStat?.kind !== 'folder') return false
  return !diskStat.isFingerprintWeak && entry.stat.fingerprint !== diskStat.fingerprint
}

/**
 * True if one of the paths, or its parent, is a different object than the indexed one. Files count too, since the move
 * may have come between the stat of the parent and that of the file.
 */
export function hasReplacement(index: FileIndex, changed: readonly Inspected[]): boolean {
  const hasNewFileInode = ({ entry, diskStat }: Inspected): boolean =>
    Boolean(entry && diskStat && hasOtherInode(entry.stat, diskStat))
  const isReplaced = (inspected: Inspected): boolean =>
    hasNewDirectoryFingerprint(inspected.entry, inspected.diskStat) || hasNewFileInode(inspected)
  if (changed.some(isReplaced)) return true

  const parents = new Map(changed.map(({ path, parent }) => [parentOf(path), parent]))
  return parents.entries().some(([path, stat]) => path !== '' && hasNewDirectoryFingerprint(index.get(path), stat))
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
    if (isInaccessible(directory) || !hasNewDirectoryFingerprint(directory.entry, directory.diskStat)) continue
    if (sourceFingerprints.has(directory.diskStat!.fingerprint)) movedDirectories.add(directory.path)
  }

  const isInMovedDirectory = (path: string): boolean =>
    withAncestors([path])
      .values()
      .some((directory) => movedDirectories.has(directory))
  return new Set(paths.values().filter(isInMovedDirectory))
}
