// Finds the paths whose file or directory has left, and at which another has appeared before a scan could notice. They
// must not be shared as edits, or a link to the old item would show the new one. An editor's save also brings a new
// inode, so it must be recognized; everything else counts as *recreated*.

import { isOwnBackup, isToBackup, saveMs } from '../../../map/discarded-paths.ts'
import { isSameContent } from '../../../map/entries.ts'
import type { FileStat } from '../../fs/user-files.ts'
import type { DiskParts } from '../../parts.ts'
import { type EventsSince, followsTemporary } from '../../scan/entry-events.ts'
import type { Read } from '../../scan/reading.ts'
import { isSameObject } from './renames.ts'

type RecreatedDeps = Pick<DiskParts, 'entryEvents' | 'files' | 'root'>

export async function recreatedAmong(deps: RecreatedDeps, read: readonly Read[]): Promise<Set<string>> {
  const recreated = new Set<string>()

  for (const { inspected } of read.filter(hasOtherObject)) {
    const { path, entry, diskStat } = inspected
    const isBackup = async (backup: string): Promise<boolean> => {
      // A backup that cannot be inspected proves nothing.
      const stat = await deps.files.stat(deps.root.at(backup)).catch(() => undefined)
      return stat !== undefined && isSameObject(entry!.stat, stat)
    }

    const seen = deps.entryEvents.since(path)
    const { isSave, backup } = seen
      ? saveIn(seen, path)
      : { isSave: wasRenamedWhenWritten(diskStat!), backup: `${path}~` }
    if (isSave || (backup !== undefined && (await isBackup(backup)))) continue

    recreated.add(path)
  }

  return recreated
}

/** True for another directory, or for another file with other content. */
function hasOtherObject({ inspected: { entry, diskStat, volume }, item }: Read): boolean {
  if (entry?.tag === undefined || !diskStat || entry.item.type !== item?.type || !volume.stableInodes) return false
  if (item.type !== 'folder') return !isSameContent(entry.item, item) && !isSameObject(entry.stat, diskStat)

  // On a copy of the folder on another disk, every directory is new.
  const isComparable = !diskStat.isFingerprintWeak && diskStat.device === entry.stat.device
  return isComparable && !isSameObject(entry.stat, diskStat)
}

/** The only trace of a save that nobody has watched: a rename sets the change time, and not the modification time. */
function wasRenamedWhenWritten({ changedMs, mtimeMs }: FileStat): boolean {
  const delayMs = Math.floor(changedMs) - mtimeMs
  return delayMs > 0 && delayMs <= saveMs
}

/**
 * Whether the events of a path are those of saves. With `backup`, they are so only if the old item has that path. Pure.
 *
 * | Events of `a` | Meaning |
 * |---|---|
 * | `a` | A rename over it. The name was never free. |
 * | `t t a`, repeatedly | A temporary file is created, and renamed over it. |
 * | `a a~ a`, and later `a~` | It is renamed to a backup and written again, and the backup is deleted. |
 */
export function saveIn({ events, first }: EventsSince, path: string): { isSave: boolean; backup?: string } {
  const positionOf = (wanted: string, from: number): number =>
    events.findIndex((event, at) => at >= from && event.path === wanted)

  const earliest = positionOf(path, first)
  if (earliest < 0 || positionOf(path, earliest + 1) < 0) return { isSave: true }

  for (let at = earliest; at >= 0; at = positionOf(path, at + 1)) {
    const backup = events[at + 1]?.path ?? path
    const refilledAt = positionOf(path, at + 1)
    const deletedAt = positionOf(backup, at + 2)
    const hasBackupName = isToBackup(path, backup) && isOwnBackup(path, backup)
    const wasBackedUp = hasBackupName && refilledAt >= 0 && (deletedAt < 0 || deletedAt > refilledAt)

    if (wasBackedUp && deletedAt < 0) return { isSave: false, backup }
    if (wasBackedUp) at = refilledAt
    else if (!followsTemporary(events, at)) return { isSave: false }
  }

  return { isSave: true }
}
