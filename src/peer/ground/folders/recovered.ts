// Waits until a recovered folder has been written to its directory, and reports the missing files. This is the last
// step of a recovery, whether it uses a recovery key or a kit.

import type { CID } from 'multiformats/cid'
import type { RecoveredFolder } from '../../../api/folder-access.ts'
import type { Abortable } from '../../../base/abort.ts'
import { type Clock, sleep } from '../../../base/clock.ts'
import { times } from '../../../core/times.ts'
import { timeOf } from '../../../core/units.ts'
import { lockedText } from '../../../folders/private/recovery-download.ts'
import type { Recovered } from '../../../folders/private/recovery-types.ts'
import { searchLostFiles } from '../../../folders/replication/lost-files.ts'
import type { DiskStatus } from '../../../folders/types.ts'
import { countWritten } from './left-out.ts'
import { fileLimits } from './limits.ts'

export async function writtenOut(
  { folder, altered, substituted }: Recovered,
  { clock, signal }: Abortable & { clock: Clock },
): Promise<RecoveredFolder> {
  const { state, store, disk, options } = folder
  const absent = async (blocks: readonly CID[]) => blocks.filter((cid) => !store.has(cid))
  const lost = await searchLostFiles({ state, clock }, { absent, away: [] }, { signal })
  const lostFiles = lost?.files ?? 0

  await finishWriting(disk, lostFiles, { clock, signal })

  const { why, failure, missing } = disk.status()
  const whyMissing = missing.files > lostFiles ? missing.why : undefined
  const unwritten = why ?? failure ?? whyMissing
  const { latestMs } = state.state.top ?? {}
  const written = await countWritten(folder, { clock, lost: new Set(lost?.paths), signal })

  return {
    name: options.name,
    path: options.path!,
    ...written,
    altered,
    ...(latestMs !== undefined && { changed: timeOf(latestMs) }),
    ...(unwritten !== undefined && { unwritten }),
    ...(substituted.length > 0 && {
      earlier: { files: substituted.length, paths: substituted.slice(0, fileLimits.folderRestoredListed) },
    }),
    ...(lost?.files && { lostPaths: lost.paths }),
    // A file that was replaced by an earlier version counts as a lost file, not as a lost version.
    lostFiles: lostFiles + substituted.length,
    lostVersions: Math.max(0, (lost?.versions ?? 0) - substituted.length),
  }
}

/** Waits until the directory has every file that can be written. The `lostFiles` lack blocks, and cannot be. */
async function finishWriting(
  disk: Recovered['folder']['disk'],
  lostFiles: number,
  { clock, signal }: Abortable & { clock: Clock },
): Promise<void> {
  await disk.untilWritten?.({ signal })

  const isWorthRetrying = disk.status().missing.files > lostFiles && disk.status().why === undefined
  if (!isWorthRetrying) return

  // If an earlier recovery failed to write some files, their next retry may be minutes away. A scan retries them now.
  // Its failure is ignored, because the disk's status says what is still missing, and why.
  await disk.scan({ signal }).catch(() => signal?.throwIfAborted())
  while (isRetrying(disk.status())) await sleep(clock, times.folderDiskPollMs, signal)
}

function isRetrying({ isWriting, why, failure }: DiskStatus): boolean {
  return !!isWriting && !(why ?? failure)
}

/** Why the recovered state is not the newest one. */
export function outdatedReasons({ isLocked, behind }: Recovered): string[] {
  const reasons: string[] = []
  if (isLocked) reasons.push(lockedText)
  if (behind.length > 0) reasons.push(`the last changes of ${behind.join(', ')} are not on the machines that answered`)

  return reasons
}
