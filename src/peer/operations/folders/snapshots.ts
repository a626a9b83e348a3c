// The operations on a folder's snapshots, and the reports of mass changes: many files deleted or rewritten at once,
// which triggers an automatic snapshot. The logic and the permission checks are in src/folders/snapshots.
//
// `folder.kept` has an open folder's components for snapshots. The type `Kept` is one snapshot with its name.

import type { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import type { FindingInfo } from '../../../api/findings.ts'
import type { MassChange, SnapshotInfo } from '../../../api/folder-snapshots.ts'
import type { FolderInfo } from '../../../api/folders.ts'
import type { PeerFolders } from '../../../api/operations.ts'
import { type Abortable, withDeadline } from '../../../base/abort.ts'
import { Breaks } from '../../../base/breaks.ts'
import type { Clock } from '../../../base/clock.ts'
import { logged } from '../../../base/failures.ts'
import { incompleteFiles } from '../../../content/files/read/incomplete.ts'
import { timeOf } from '../../../core/units.ts'
import { folderLimits } from '../../../folders/limits.ts'
import { versionsIn } from '../../../folders/map/contents.ts'
import { machineOf } from '../../../folders/map/entries.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { findListed, parseLabel } from '../../../folders/snapshots/labels.ts'
import { snapshotLimits } from '../../../folders/snapshots/limits.ts'
import type { Report } from '../../../folders/snapshots/reports.ts'
import { isMassChange, type Kept } from '../../../folders/snapshots/snapshots.ts'
import { NodeError } from '../../home/errors.ts'
import type { FolderFilesDeps } from './files.ts'

type Schedule = Pick<FolderInfo, 'keepMonthly' | 'keepYearly'>

type Deps = Pick<FolderFilesDeps, 'clock' | 'log' | 'operations' | 'needFolders'>
type Methods = Pick<PeerFolders, 'snapshot' | 'snapshots' | 'removeSnapshot' | 'dismiss'>

export function folderSnapshots(deps: Deps): Methods {
  const { operations } = deps

  return {
    snapshot: (name, label, { lockMs, ...options } = {}) =>
      operations.run(options, (signal) => takeSnapshot(deps, name, { label, lockMs, signal })),
    snapshots: (name, options = {}) => operations.stream(options, (signal) => listSnapshots(deps, name, signal)),
    removeSnapshot: (name, label, options = {}) =>
      operations.run(options, (signal) => removeSnapshots(deps, name, (all) => [findListed(all, label)], signal)),
    dismiss: (name, { snapshot, ...options } = {}) =>
      operations.run(options, (signal) => removeSnapshots(deps, name, (all) => toDismiss(all, snapshot), signal)),
  }
}

async function takeSnapshot(
  { needFolders, clock, log }: Deps,
  name: string,
  { label, lockMs, signal }: { label: string; lockMs: number | undefined; signal: AbortSignal },
): ReturnType<Methods['snapshot']> {
  // Refuse an invalid label before doing any work.
  parseLabel(label)

  // `lockMs` is a point in time, not a duration.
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
  const hasLean = folder.others.some(({ keeps }) => keeps === 'files')
  const mayLackFiles = hasLean && (await folder.replication.status({ signal })).state !== 'safe'
  const lostFiles = mayLackFiles ? await lostFilesIn(folder, taken, { clock, signal }) : 0

  return {
    ...shownSnapshot(taken),
    ...(unshared.length > 0 && { unshared }),
    ...(lockPending && { lockPending }),
    ...(lostFiles > 0 && { lostFiles }),
  }
}

async function* listSnapshots({ needFolders, clock }: Deps, name: string, signal: AbortSignal) {
  using handle = await needFolders().read(name, signal)
  const { folder } = handle
  const { snapshots } = folder.kept

  // A view is a folder that is opened only for this read. It runs no workers that would keep it up to date.
  if (folder.options.isView) await snapshots.refresh({ signal })
  const status = folder.options.isView ? undefined : await folder.replication.status({ signal })

  for (const snapshot of await snapshots.list()) {
    const lostFiles = status?.lost ? await lostFilesIn(folder, snapshot, { clock, signal }) : 0
    yield { ...shownSnapshot(snapshot), ...(lostFiles > 0 && { lostFiles }) }
  }
}

/** Removes the snapshots that `choose` picks from all of the folder's. */
async function removeSnapshots(
  { needFolders }: Deps,
  name: string,
  choose: (all: Kept[]) => Kept[],
  signal: AbortSignal,
): Promise<{ name: string; removed: string[] }> {
  const removeChosen = async ({ kept: { snapshots }, options }: OpenFolder) => {
    await snapshots.refresh({ signal })
    const chosen = choose(await snapshots.list())
    await snapshots.remove(chosen, { signal })
    return { name: options.name, removed: chosen.map((snapshot) => snapshot.name) }
  }

  // A read-only machine can still dismiss its own local reports of mass changes.
  const openFolder = needFolders().get(name)
  if (openFolder?.access === 'read') {
    const chosen = choose(await openFolder.kept.snapshots.list())
    if (chosen.every((snapshot) => snapshot.isLocal)) return await removeChosen(openFolder)
  }

  return await needFolders().write(name, signal, removeChosen)
}

/** A mass change is dismissed by removing its snapshot. Without a label, all mass changes are. */
function toDismiss(all: Kept[], label: string | undefined): Kept[] {
  if (label === undefined) return all.filter(isMassChange)

  const chosen = findListed(all, label)
  if (isMassChange(chosen)) return [chosen]

  throw new NodeError('REQUEST_INVALID', `the snapshot '${label}' does not belong to a mass change`)
}

/** False if the lock has not been announced to the holders in time. The announcement continues in the background. */
async function announceLock(
  { clock, log }: Pick<FolderFilesDeps, 'clock' | 'log'>,
  { replication }: OpenFolder,
  signal: AbortSignal,
): Promise<boolean> {
  const announced = (signal: AbortSignal): Promise<void> => replication.untilGrouped(signal)

  try {
    await withDeadline(clock, folderLimits.lockAnnouncedMs, 'locking', announced, { signal })
    return true
  } catch (error) {
    logged(log, 'announce the lock of a snapshot', signal)(error)
    return false
  }
}

/** How many of a snapshot's files lack blocks. All of them count if the snapshot's top directory is unavailable. */
async function lostFilesIn(
  { state, replication }: OpenFolder,
  { snapshot }: Kept,
  { clock, signal }: Abortable & { clock: Clock },
): Promise<number> {
  const absent = async (blocks: readonly CID[]): Promise<readonly CID[]> =>
    (await replication.set.probe(blocks, { signal })).absent
  if ((await absent([snapshot.top.unixfsRoot])).length > 0) return snapshot.top.files

  const files = versionsIn(state.nodes, snapshot.top, new Breaks(clock), { signal })
  let count = 0
  for await (const { isCurrent } of incompleteFiles({ reader: state.reader, absent }, files, { signal })) {
    if (isCurrent) count++
  }

  return count
}

/**
 * Brings in the latest changes from this and all reachable machines. Returns the local changes that could not be added
 * to the folder, which a snapshot would lack.
 */
async function catchUp(folders: AllFolders, name: string, signal: AbortSignal): Promise<FindingInfo[]> {
  const folder = await folders.attach(name, signal)
  folder.requireRunning()

  if (folder.options.path !== undefined) await folder.mergeHeads(signal)
  return await folder.beforeSnapshot(signal)
}

/** Throws REQUEST_INVALID. */
export function requireSchedule({ keepMonthly, keepYearly }: Schedule): void {
  requireSnapshotCount('monthly', keepMonthly, snapshotLimits.monthlyMax)
  requireSnapshotCount('yearly', keepYearly, snapshotLimits.yearlyMax)
}

function requireSnapshotCount(period: string, count: number | undefined, most: number): void {
  if (count === undefined) return
  if (Number.isInteger(count) && count >= 0 && count <= most) return

  throw new NodeError('REQUEST_INVALID', `the number of ${period} snapshots must be a whole number from 0 to ${most}`)
}

/**
 * Sets how many monthly and yearly snapshots are kept, if either number is given, and returns the new schedule. Throws
 * ROLE_REFUSED and UPGRADE_NEEDED.
 */
export async function scheduleIfAsked(
  folders: AllFolders,
  name: string,
  { keepMonthly, keepYearly, signal }: Schedule & { signal: AbortSignal },
): Promise<Schedule> {
  const isAsked = (keepMonthly ?? keepYearly) !== undefined
  if (!isAsked) return {}

  await catchUp(folders, name, signal)

  return await folders.write(name, signal, async (folder) => {
    const { snapshots, upkeep } = folder.kept
    await snapshots.setSchedule(
      { monthly: keepMonthly, yearly: keepYearly },
      { signal, publish: () => folder.publish() },
    )

    await snapshots.takeDue({ signal })
    await upkeep.expire(signal)
    return { keepMonthly: snapshots.schedule?.monthly ?? 0, keepYearly: snapshots.schedule?.yearly ?? 0 }
  })
}

export async function snapshotsStatusOf(
  folder: OpenFolder,
  options: Abortable,
): Promise<Schedule & Pick<FolderInfo, 'snapshots' | 'massChanges'>> {
  const { snapshots } = folder.kept
  if (folder.options.isView) await snapshots.refresh(options)

  const { length } = await snapshots.list()
  const massChanges = await massChangesOf(folder, options)
  const { schedule } = snapshots

  return {
    ...(schedule && { keepMonthly: schedule.monthly, keepYearly: schedule.yearly }),
    ...(length > 0 && { snapshots: length }),
    ...(massChanges.length > 0 && { massChanges }),
  }
}

export async function massChangesOf(folder: OpenFolder, { signal }: Abortable): Promise<MassChange[]> {
  const { options } = folder
  const shown = ({ kept: { name, snapshot, isLocal }, loss, isDeletion }: Report): MassChange => ({
    snapshot: name,
    at: timeOf(snapshot.atMs),
    machine: loss.machine,
    files: snapshot.top.files,
    deleted: loss.deleted,
    rewritten: loss.rewritten,
    deletedOnly: isDeletion,
    undo: isDeletion ? commands.undoMassDeletion(options.name, name) : commands.undoMassChange(options.name, name),
    ...(isLocal && { local: true }),
  })

  const reports = await folder.kept.reports.current({ signal })
  return reports.map(shown)
}

export function shownSnapshot({
  name,
  snapshot: { kind, atMs, dot, top, lockedUntilMs },
  isLocal,
}: Kept): SnapshotInfo {
  const content = { files: top.files, size: top.bytes, cid: top.unixfsRoot.toString() }
  const lock = lockedUntilMs !== undefined && { lockedUntil: timeOf(lockedUntilMs) }

  return {
    label: name,
    kind,
    at: timeOf(atMs),
    machine: machineOf(dot),
    ...content,
    ...lock,
    ...(isLocal && { local: true }),
  }
}
