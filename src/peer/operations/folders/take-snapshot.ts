// Takes a snapshot of a folder's latest state, and reports what the snapshot does not protect.
import type { FindingInfo } from '../../../api/findings.ts'
import type { PeerFolders } from '../../../api/operations.ts'
import { withDeadline } from '../../../base/abort.ts'
import { logged } from '../../../base/failures.ts'
import { folderLimits } from '../../../folders/limits.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { parseLabel } from '../../../folders/snapshots/labels.ts'
import type { FolderFilesDeps } from '../../ground/folders/files.ts'
import { lostFilesIn, shownSnapshot } from '../../ground/folders/snapshot-info.ts'

export async function takeSnapshot(
  { needFolders, clock, log }: Pick<FolderFilesDeps, 'needFolders' | 'clock' | 'log'>,
  name: string,
  { label, lockMs, signal }: { label: string; lockMs: number | undefined; signal: AbortSignal },
): ReturnType<PeerFolders['snapshot']> {
  // Refuse an invalid label before doing any work.
  parseLabel(label)

  // The API's `lockMs` is the time at which the lock ends, not a duration.
  const lockedUntilMs = lockMs === undefined ? undefined : Number(lockMs)

  const unshared = await catchUp(needFolders(), name, signal)
  const { folder, taken } = await needFolders().write(name, signal, async (folder) => {
    // While another machine scans its files for the first time, the folder may lack some of them: throw
    // FOLDER_INCOMPLETE in that case. Files that this machine has not scanned yet are only reported, in `unshared`.
    const isFirstScanElsewhere = folder.firstScanner !== undefined
    if (isFirstScanElsewhere) await folder.completeness.require(signal)

    return { folder, taken: await folder.kept.snapshots.take(label, { lockedUntilMs, signal }) }
  })

  const lockPending = lockMs !== undefined && !(await announceLock({ clock, log }, folder, signal))

  // Look for lost files if another machine keeps the folder lean, that is, only as files in its directory. Until those
  // files have proven copies elsewhere, a snapshot taken here cannot protect them.
  const isLeanElsewhere = folder.others.some(({ keeps }) => keeps === 'files')
  const mayLackFiles = isLeanElsewhere && (await folder.replication.status({ signal })).state !== 'safe'
  const lostFiles = mayLackFiles ? await lostFilesIn(folder, taken, { clock, signal }) : 0

  return {
    ...shownSnapshot(taken),
    ...(unshared.length > 0 && { unshared }),
    ...(lockPending && { lockPending }),
    ...(lostFiles > 0 && { lostFiles }),
  }
}

/** False if the lock has not been announced to the holders in time. The announcement continues in the background. */
async function announceLock(
  { clock, log }: Pick<FolderFilesDeps, 'clock' | 'log'>,
  { replication }: OpenFolder,
  signal: AbortSignal,
): Promise<boolean> {
  // Locks are announced by the time the current state is in the groups, the batches in which blocks are replicated.
  const announced = (signal: AbortSignal): Promise<void> => replication.untilGrouped(signal)

  try {
    await withDeadline(clock, folderLimits.lockAnnouncedMs, 'locking', announced, { signal })
    return true
  } catch (error) {
    logged(log, 'announce the lock of a snapshot', signal)(error)
    return false
  }
}

/**
 * Brings in the latest changes from this and all reachable machines. Returns the local changes that could not be added
 * to the folder, which a snapshot would lack.
 */
export async function catchUp(folders: AllFolders, name: string, signal: AbortSignal): Promise<FindingInfo[]> {
  const folder = await folders.attach(name, signal)
  folder.requireRunning()

  if (folder.options.path !== undefined) await folder.mergeHeads(signal)
  return await folder.beforeSnapshot(signal)
}
