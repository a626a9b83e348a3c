// The operation `status`: gathers the state of one folder, or of all open ones, and converts it to the API's types.
import type { FolderInfo } from '../../../api/folders.ts'
import type { PeerFolders } from '../../../api/operations.ts'
import { timeOf } from '../../../core/units.ts'
import { originalOf } from '../../../folders/map/conflict-names.ts'
import { readPolicyOf } from '../../../folders/objects/read-policy.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { type FolderStatus, statusOfFolder } from '../../../folders/open/status.ts'
import { snapshotBytes } from '../../../folders/open/storage-cost.ts'
import { isPrivateId } from '../../../network/rights/statement.ts'
import { lockedOf } from '../../ground/folders/locked.ts'
import { snapshotsStatusOf } from '../../ground/folders/snapshot-info.ts'
import { spaceOf } from '../../ground/folders/space.ts'
import { folderWithMounts } from '../../health/mount-reports.ts'
import { shownReaders } from './access.ts'
import { shownChecks } from './checks.ts'
import { changeOf } from './history.ts'
import type { FolderMethodDeps } from './method-deps.ts'
import { retentionPeriod } from './retention.ts'

export function folderStatus(deps: FolderMethodDeps): PeerFolders['status'] {
  const { operations, needFolders } = deps

  return (name, { disk = false, ...options } = {}) =>
    operations.stream(options, async function* (signal) {
      const folders = needFolders()
      // Fail for a closed folder, because scripts use its status to check that it is still synchronized here.
      if (name !== undefined) await folders.requireNotClosed(name, { signal })

      using handle = name === undefined ? undefined : await folders.read(name, signal)
      const chosen = handle ? [handle.folder] : folders.all()

      for (const folder of chosen) {
        const reads = handle && (await readPolicyOf(folder, { signal }))
        const info = await fullStatusOf(deps, folder, { signal, measures: disk })
        const status = { ...info, ...(reads === 'available' && { reads }) }

        if (disk) yield { ...status, disk: await diskUsageOf(folder, status.extra, signal) }
        else yield status
      }
    })
}

/** `measures` is set if the user has asked for the folder's disk usage. */
export async function fullStatusOf(
  deps: FolderMethodDeps,
  folder: OpenFolder,
  { signal, measures }: { signal: AbortSignal; measures: boolean },
): Promise<FolderInfo> {
  const { id } = folder.options
  const access = isPrivateId(id) && { private: true, readers: shownReaders(deps.needOnline(), id) }

  // Read the mounts before the folder. In the other order, a change that a mount commits between the two reads would
  // appear in neither.
  const mounts = await deps.mounts().infos(folder)
  const { replication, ...status } = await commonStatusOf(folder, signal)

  const converting = deps.needFolders().conversions.obstacleOf(id)
  const info: FolderInfo = {
    ...status,
    ...(await spaceOf(folder, { measures, signal })),
    // Omit `replication` once access is revoked: the copies on other machines no longer match this directory.
    ...(folder.access !== 'none' && { replication }),
    ...access,
    ...lockedOf(deps.needOnline().components, folder.ids),
  }

  if (converting) {
    info.converting = converting
    const clusterLacksFolder = folder.isKnown === false
    if (clusterLacksFolder) info.why = 'changes are shared again once this machine has made the folder private'
  }

  return folderWithMounts(info, mounts)
}

async function commonStatusOf(folder: OpenFolder, signal: AbortSignal): Promise<FolderInfo> {
  const { only, lean = false, isPaused: paused = false } = folder.options
  const local = { ...(only && { only: [...only] }), lean, paused }
  const snapshots = await snapshotsStatusOf(folder, { signal })
  const status = shownStatus(await statusOfFolder(folder, { signal }))

  return { ...status, ...retentionPeriod(folder.retention.keepMs), ...snapshots, ...local }
}

function shownStatus({
  checks,
  why,
  bytes,
  extraBytes,
  behind,
  problems,
  conflicts,
  changes,
  cid,
  path,
  ...status
}: FolderStatus): Omit<FolderInfo, 'keepMs' | 'keep'> {
  return {
    ...status,
    ...unwrittenField(checks.missing),
    path: path ?? '',
    cid: cid?.toString() ?? null,
    ...(why !== undefined && { why }),
    size: bytes,
    extra: extraBytes,
    behind: behind.map(({ peer, files = null, bytes = null, ...machine }) => ({
      ...machine,
      ...(peer !== undefined && { peerId: peer }),
      files,
      bytes,
    })),
    problems: [...problems],
    ...shownChecks(checks),
    ...(checks.referencedBytes !== undefined && { referenced: checks.referencedBytes }),
    ...(checks.deselecting && { deselecting: checks.deselecting }),
    conflicts: conflicts.map(({ atMs, path, machine }) => ({
      path,
      file: originalOf(path) ?? path,
      machine,
      at: timeOf(atMs),
    })),
    changes: changes.map(changeOf),
  }
}

/** Reports the files that could not be written to the directory, if there are any and the cause is known. */
function unwrittenField({ files, cause, why }: FolderStatus['checks']['missing']): Pick<FolderInfo, 'unwritten'> {
  if (cause && files > 0) return { unwritten: { files, cause, ...(why && { why }) } }
  return {}
}

/** `besides` is the space that the folder takes in addition to its files. */
async function diskUsageOf(
  { state, store, kept }: OpenFolder,
  extraBytes: number,
  signal: AbortSignal,
): Promise<FolderInfo['disk']> {
  const { sharedBytes, copiedBytes, versionsBytes } = await state.cost({ signal })
  const tops = (await kept.snapshots.list()).map(({ snapshot }) => snapshot.top)
  const snapshots = await snapshotBytes({ nodes: state.nodes, store }, tops, state.state.top, { signal })

  const besides = copiedBytes + versionsBytes + extraBytes + snapshots
  return { shared: sharedBytes, besides, versions: versionsBytes, ...(tops.length > 0 && { snapshots }) }
}
