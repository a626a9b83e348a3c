// The step before every promise: it takes this machine's pending changes, from mounts and directories, into their folders, and
// returns what it could not include. Snapshots, `wait`, `risk`, `kit check` and `leave` differ only in what they do with that.

import type { FindingInfo } from '../../api/findings.ts'
import type { MountInfo } from '../../api/mounts.ts'
import { withDeadline } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import type { Reporting } from '../../core/progress.ts'
import { times } from '../../core/times.ts'
import type { AllFolders } from '../../folders/registry/all-folders.ts'
import { folderLimits } from '../../folders/limits.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import type { Finding } from '../health/findings/causes.ts'
import { diskFindings, mountFindings, unopenedFindings } from '../health/findings/unshared.ts'
import type { Mounts } from '../mounts/mounts.ts'
import { mountTimes } from '../mounts/limits.ts'
import { omissionsOf } from './omissions.ts'

export interface BarrierDeps {
  mounts: () => Pick<Mounts, 'flush'>
  clock: Clock
}

export interface BarrierOptions extends Reporting {
  /** The folders whose directories are scanned. */
  folders: readonly OpenFolder[]
  /** Whose mounts share their changes. `all` includes those whose folders are not open. */
  mounts: OpenFolder | 'all' | 'none'
  /** For each scan. Default: no limit. */
  scanMs?: number
  /** Gives the mounts the time that large files need. */
  isPatient?: boolean
  signal: AbortSignal
}

export interface Remainder {
  mounts: MountInfo[]
  /** The scans that failed or ran out of time. */
  unscanned: { folder: OpenFolder; error: unknown }[]
  /** Everything that is not in its folder, with the above. */
  findings: Finding[]
}

/** Throws only if it is aborted. It must not run inside `folders.write`, through which the mounts commit. */
export async function takeIn(deps: BarrierDeps, options: BarrierOptions): Promise<Remainder> {
  const { folders, scanMs, signal } = options
  const mounts = await flushMounts(deps, options)
  const left: Remainder = { mounts, unscanned: [], findings: mountFindings(mounts) }
  for (const folder of folders) {
    const {
      disk,
      options: { name },
    } = folder
    const scan = (signal: AbortSignal): Promise<void> => disk.scan({ signal })
    options.onProgress?.({ phase: 'waiting', done: 0, unit: 'files', note: `${name}: scanning for changes` })
    let failure: string | undefined
    try {
      await (scanMs === undefined ? scan(signal) : withDeadline(deps.clock, scanMs, 'the scan', scan, { signal }))
    } catch (error) {
      signal.throwIfAborted()
      left.unscanned.push({ folder, error })
      failure = sentenceOf(error)
    }
    const status = disk.status()
    left.findings.push(...diskFindings(name, failure && status.state !== 'paused' ? { ...status, failure } : status))
  }
  return left
}

async function flushMounts({ mounts, clock }: BarrierDeps, options: BarrierOptions): Promise<MountInfo[]> {
  const { mounts: whose, isPatient, signal } = options
  if (whose === 'none') return []
  const flush = (): Promise<MountInfo[]> =>
    mounts().flush(signal, whose === 'all' ? undefined : whose, isPatient ? mountTimes.patientMs : mountTimes.flushMs)
  const left = await flush()
  if (!isPatient || left.every(({ open }) => open === 0)) return left
  // The kernel reports that a file is closed only after `close` has returned.
  await sleep(clock, times.folderBusyMs, signal)
  return await flush()
}

/** Returns what a snapshot would lack. Throws what a scan throws, unless the disk is away: the folder has a state to keep then too. */
export async function beforeSnapshot(
  deps: BarrierDeps,
  folder: OpenFolder,
  signal: AbortSignal,
): Promise<FindingInfo[]> {
  const { unscanned, findings } = await takeIn(deps, { folders: [folder], mounts: folder, isPatient: true, signal })
  for (const { error } of unscanned) if (codeOf(error) !== 'FOLDER_PAUSED') throw error
  return omissionsOf(findings)
}

interface PassOptions extends Reporting {
  isPrivateOnly?: boolean
  /** Waits for as long as grouping takes, since there will be no later chance. */
  insists?: boolean
  signal: AbortSignal
}

/** For promises about what the other machines have: the changes also get into groups and heads, and have a moment to be copied. */
export async function passOn(
  deps: BarrierDeps,
  all: AllFolders | undefined,
  { isPrivateOnly, insists, onProgress, signal }: PassOptions,
): Promise<FindingInfo[]> {
  const open = (): OpenFolder[] => (all?.all() ?? []).filter(({ isPrivate }) => isPrivate || !isPrivateOnly)
  const { findings } = await takeIn(deps, { folders: open(), mounts: 'all', isPatient: true, onProgress, signal })
  for (;;) {
    const failures = (await Promise.all(open().map((folder) => deliver(deps, folder, signal)))).flat()
    const [first] = omissionsOf(failures)
    if (!first || !insists) return omissionsOf([...unopenedFindings(all?.unopened() ?? []), ...findings, ...failures])
    onProgress?.({ phase: 'waiting', done: 0, unit: 'files', note: first.message })
    await sleep(deps.clock, times.drainPollMs, signal)
  }
}

/** Returns why the folder's state has not been grouped and published in time. */
async function deliver({ clock }: BarrierDeps, folder: OpenFolder, signal: AbortSignal): Promise<Finding[]> {
  const { access, isKnown, replication, options } = folder
  if (access !== 'write' || isKnown === false || options.isPaused) return []
  let isPublished = false
  const work = async (signal: AbortSignal): Promise<void> => {
    if (replication.set.isActive) await replication.untilGrouped(signal)
    await folder.publishNow(signal)
    isPublished = true
    while ((await replication.status({ signal })).state === 'copying') await sleep(clock, times.folderBusyMs, signal)
  }
  const why = await withDeadline(clock, folderLimits.copiesStalledMs, 'grouping', work, { signal }).catch(sentenceOf)
  signal.throwIfAborted()
  return why && !isPublished ? [{ cause: 'failing', folder: options.name, why }] : []
}
