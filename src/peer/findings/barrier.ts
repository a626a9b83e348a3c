// A change made in a mount or a folder's directory reaches the folder only after a delay. The functions here add such
// pending changes at once, and return the ones that they could not add, as findings (descriptions of what is at risk).
// Snapshots, `wait`, `risk`, `kit check` and `leave` call them before they report data as kept.

import type { FindingInfo } from '../../api/findings.ts'
import type { MountInfo } from '../../api/mounts.ts'
import { withDeadline } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import type { Reporting } from '../../core/progress.ts'
import { times } from '../../core/times.ts'
import { settleLimits } from '../../folders/disk/scan/deletion-pace.ts'
import { FoldersError } from '../../folders/errors.ts'
import { folderLimits } from '../../folders/limits.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import type { AllFolders } from '../../folders/registry/all-folders.ts'
import { mountTimes } from '../mounts/limits.ts'
import type { Mounts } from '../mounts/mounts.ts'
import type { Finding } from './causes.ts'
import { omissionsOf } from './omissions.ts'
import { diskFindings, mountFindings, unopenedFindings } from './unshared.ts'

export interface BarrierDeps {
  mounts: () => Pick<Mounts, 'flush'>
  clock: Clock
}

export interface BarrierOptions extends Reporting {
  /** The folders whose directories are scanned. */
  folders: readonly OpenFolder[]
  /** The folder whose mounts are flushed. `all` includes the mounts of folders that are not open. */
  mounts: OpenFolder | 'all' | 'none'
  /** Timeout for each scan. Default: no limit. */
  scanMs?: number
  /** Uses a longer timeout for flushing the mounts, which large files need, and flushes again if files are open. */
  isPatient?: boolean
  signal: AbortSignal
}

export interface Remainder {
  mounts: MountInfo[]
  /** The scans that failed or ran out of time. */
  unscanned: { folder: OpenFolder; error: unknown }[]
  /** All changes that are still not in their folders, including those of `mounts` and `unscanned`. */
  findings: Finding[]
}

/** Flushes mounts and scans directories. Never call it inside `folders.write`, which the mounts need to commit. */
export async function commitPending(deps: BarrierDeps, options: BarrierOptions): Promise<Remainder> {
  const { folders, scanMs, signal } = options
  const mounts = await flushMounts(deps, options)
  const remainder: Remainder = { mounts, unscanned: [], findings: mountFindings(mounts) }

  for (const folder of folders) {
    const { disk } = folder
    const { name } = folder.options
    const scan = (signal: AbortSignal): Promise<void> => disk.scan({ signal })
    options.onProgress?.({ phase: 'waiting', done: 0, unit: 'files', note: `${name}: scanning for changes` })

    let failure: string | undefined
    try {
      if (scanMs === undefined) await scan(signal)
      else await withDeadline(deps.clock, scanMs, 'the scan', scan, { signal })
    } catch (error) {
      signal.throwIfAborted()
      remainder.unscanned.push({ folder, error })
      failure = sentenceOf(error)
    }

    // A pause explains the failure better than the scan's error does.
    const status = disk.status()
    const statusWithFailure = failure && status.state !== 'paused' ? { ...status, failure } : status
    remainder.findings.push(...diskFindings(name, statusWithFailure))
  }

  return remainder
}

async function flushMounts({ mounts, clock }: BarrierDeps, options: BarrierOptions): Promise<MountInfo[]> {
  const { mounts: which, isPatient, signal } = options
  if (which === 'none') return []

  const folder = which === 'all' ? undefined : which
  const timeoutMs = isPatient ? mountTimes.patientMs : mountTimes.flushMs

  const unflushed = await mounts().flush(signal, folder, timeoutMs)
  const hasOpenFiles = unflushed.some(({ open }) => open !== 0)
  if (!isPatient || !hasOpenFiles) return unflushed

  // Flush again: the kernel tells the mount of a closed file only after the program's `close` has returned.
  await sleep(clock, times.folderBusyMs, signal)
  return await mounts().flush(signal, folder, timeoutMs)
}

/**
 * Commits pending deletions, for commands that may run right after an `rm -r`. Gives up silently if files are still
 * being deleted, or the directory is missing. A query that is polled must set `confirms` to false, or the deletions
 * could never be taken back when the whole directory turns out to vanish.
 */
export async function commitPendingDeletions(
  clock: Clock,
  folder: OpenFolder | undefined,
  signal: AbortSignal | undefined,
  { confirms = true } = {},
): Promise<void> {
  const share = async (signal: AbortSignal): Promise<void> => await folder?.disk.shareDeletions?.({ signal, confirms })

  const timeoutMs = 2 * settleLimits.pauseMostMs
  const sharing = withDeadline(clock, timeoutMs, 'the deletion', share, { signal })

  // Ignore a failure: the folder goes on sharing the deletions in the background, and reports failures in its status.
  await sharing.catch(() => signal?.throwIfAborted())
}

/** Returns the changes that a snapshot would lack. Throws scan errors, except that a missing disk is tolerated. */
export async function beforeSnapshot(
  deps: BarrierDeps,
  folder: OpenFolder,
  signal: AbortSignal,
): Promise<FindingInfo[]> {
  const { unscanned, findings } = await commitPending(deps, {
    folders: [folder],
    mounts: folder,
    isPatient: true,
    signal,
  })

  for (const { error } of unscanned) {
    if (error instanceof Error && error.name === 'AbortError') {
      const why = `no snapshot was taken: the folder '${folder.options.name}' was paused or closed during its scan`
      throw new FoldersError('FOLDER_PAUSED', why, { retryable: true, cause: error })
    }
    if (codeOf(error) !== 'FOLDER_PAUSED') throw error
  }

  return omissionsOf(findings)
}

interface PassOptions extends Reporting {
  isPrivateOnly?: boolean
  /** Retries until every folder is published. `leave` sets it, because nothing can be published after leaving. */
  insists?: boolean
  signal: AbortSignal
}

/**
 * Like `commitPending`, but also publishes the changes, and gives other machines a moment to copy them. Returns the
 * changes that remain unshared.
 */
export async function publishPending(
  deps: BarrierDeps,
  allFolders: AllFolders | undefined,
  { isPrivateOnly, insists, onProgress, signal }: PassOptions,
): Promise<FindingInfo[]> {
  const openFolders = (): OpenFolder[] =>
    (allFolders?.all() ?? []).filter(({ isPrivate }) => isPrivate || !isPrivateOnly)

  const { findings } = await commitPending(deps, {
    folders: openFolders(),
    mounts: 'all',
    isPatient: true,
    onProgress,
    signal,
  })

  for (;;) {
    const deliveries = openFolders().map((folder) => deliver(deps, folder, signal))
    const failures = (await Promise.all(deliveries)).flat()
    const [firstFailure] = omissionsOf(failures)

    if (!firstFailure || !insists) {
      const unopened = unopenedFindings(allFolders?.unopened() ?? [])
      return omissionsOf([...unopened, ...findings, ...failures])
    }

    onProgress?.({ phase: 'waiting', done: 0, unit: 'files', note: firstFailure.message })
    await sleep(deps.clock, times.drainPollMs, signal)
  }
}

/**
 * Puts the folder's new blocks into groups (the units of replication), publishes its state, and waits while others copy
 * it. Returns a finding only if the state was not published in time: unfinished copying is not a failure.
 */
async function deliver({ clock }: BarrierDeps, folder: OpenFolder, signal: AbortSignal): Promise<Finding[]> {
  const { access, isKnown, replication, options } = folder
  const mayPublish = access === 'write' && isKnown !== false && !options.isPaused
  if (!mayPublish) return []

  let isPublished = false
  const work = async (signal: AbortSignal): Promise<void> => {
    await replication.untilGrouped(signal)
    await folder.publishNow(signal)
    isPublished = true

    while ((await replication.status({ signal })).state === 'copying') await sleep(clock, times.folderBusyMs, signal)
  }

  const publishing = withDeadline(clock, folderLimits.copiesStalledMs, 'grouping', work, { signal })
  // `failure` is the error's message, or undefined after a success.
  const failure = await publishing.catch(sentenceOf)
  signal.throwIfAborted()
  if (!failure || isPublished) return []

  return [{ cause: 'failing', folder: options.name, why: failure }]
}
