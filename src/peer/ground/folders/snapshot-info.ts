// Describes snapshots and mass changes (many files deleted or rewritten at once) for the API. `folder.kept` has an open
// folder's components for snapshots.
import type { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import type { MassChange, SnapshotInfo } from '../../../api/folder-snapshots.ts'
import type { FolderInfo } from '../../../api/folders.ts'
import type { Abortable } from '../../../base/abort.ts'
import { Breaks } from '../../../base/breaks.ts'
import type { Clock } from '../../../base/clock.ts'
import { incompleteFiles } from '../../../content/files/read/incomplete.ts'
import { timeOf } from '../../../core/units.ts'
import { versionsIn } from '../../../folders/map/contents.ts'
import { machineOf } from '../../../folders/map/entries.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { Report } from '../../../folders/snapshots/reports.ts'
import type { Kept as NamedSnapshot } from '../../../folders/snapshots/snapshots.ts'

export async function snapshotsStatusOf(
  folder: OpenFolder,
  options: Abortable,
): Promise<Pick<FolderInfo, 'keepMonthly' | 'keepYearly' | 'snapshots' | 'massChanges'>> {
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
    undo: (isDeletion ? commands.undoMassDeletion : commands.undoMassChange)(options.name, name).text,
    ...(isLocal && { local: true }),
  })

  const reports = await folder.kept.reports.current({ signal })
  return reports.map(shown)
}

export function shownSnapshot({
  name,
  snapshot: { kind, atMs, dot, top, lockedUntilMs },
  isLocal,
}: NamedSnapshot): SnapshotInfo {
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

/** How many of a snapshot's files lack blocks. All of them count if the snapshot's top directory is unavailable. */
export async function lostFilesIn(
  { state, replication }: OpenFolder,
  { snapshot }: NamedSnapshot,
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
