// The operations on the history of a folder: listing and comparing versions, restoring them, and purging them.
// src/folders decides what they change, and who may run them.

import { posix } from 'node:path'
import { option } from '../../../advice/option.ts'
import type { FolderChange } from '../../../api/folders.ts'
import type { PeerFolders } from '../../../api/operations.ts'
import { codeOf } from '../../../base/errors.ts'
import { advise } from '../../../base/suggestions.ts'
import { timeOf } from '../../../core/units.ts'
import { historyWithBucket } from '../../../folders/bucket/past.ts'
import type { Change } from '../../../folders/map/changes.ts'
import { deletedFiles } from '../../../folders/map/deleted.ts'
import { changedSince } from '../../../folders/map/history.ts'
import { withAncestors } from '../../../folders/map/moved-directories.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { changedSinceSnapshot } from '../../../folders/snapshots/compare.ts'
import { versionIdOf } from '../../../folders/versions/identity.ts'
import { commitPendingDeletions } from '../../findings/barrier.ts'
import { requireFlag, requireTimeOrSnapshot } from '../../ground/folders/arguments.ts'
import { type FolderFilesDeps, pathOf } from '../../ground/folders/files.ts'
import { fileLimits } from '../../ground/folders/limits.ts'
import type { ListingCache } from '../../ground/folders/listings.ts'
import type { LockedDeps } from '../../ground/folders/locked.ts'
import { NodeError } from '../../home/errors.ts'
import { requireNoMount } from '../../mounts/places.ts'
import type { OnlineDeps } from '../../node/online.ts'
import { searchOf } from './chosen-version.ts'
import { restoreCopy } from './locked-restore.ts'
import { restoreInPlace, restoreVersionTo } from './restore.ts'

type Deps = Pick<FolderFilesDeps, 'operations' | 'needFolders' | 'clock'> &
  LockedDeps &
  Pick<OnlineDeps, 'store' | 'environment'> & { listings: ListingCache }

export function folderHistory(deps: Deps): Pick<PeerFolders, 'versions' | 'diff' | 'restore' | 'purge'> {
  return {
    versions: folderVersions(deps),
    diff: folderDiff(deps),
    restore: folderRestore(deps),
    purge: folderPurge(deps),
  }
}

function folderVersions({ clock, operations, needFolders }: Deps): PeerFolders['versions'] {
  return (name, file, { most, deleted, ...options } = {}) =>
    operations.stream(options, async function* (signal) {
      requireFlag('deleted', deleted)
      await commitPendingDeletions(clock, needFolders().get(name), signal, { confirms: !deleted })
      using handle = await needFolders().read(name, signal)
      // If files may be missing from the folder's list, this error is thrown after the versions that are known.
      const incompleteError = await handle.folder.completeness.doubt(signal, pathOf(file))

      const { nodes, state } = handle.folder.state
      const names = pathOf(file)
      const found = deleted
        ? await deletedFiles(searchOf(handle.folder, clock, signal), names)
        : await historyWithBucket(nodes, state, { most: most ?? fileLimits.folderVersionsShown, names })
      yield* found.slice(0, most).map(versionOf)
      if (incompleteError) throw incompleteError
    })
}

function folderDiff({ clock, operations, needFolders }: Deps): PeerFolders['diff'] {
  return (name, sinceMs, { snapshot, ...options } = {}) =>
    operations.stream(options, async function* (signal) {
      await commitPendingDeletions(clock, needFolders().get(name), signal)
      using handle = await needFolders().read(name, signal)
      requireTimeOrSnapshot('sinceMs', sinceMs, snapshot)
      const incompleteError = await handle.folder.completeness.doubt(signal)

      const { nodes, state } = handle.folder.state
      const openedSnapshot =
        snapshot === undefined ? undefined : await handle.folder.kept.snapshots.open(snapshot, { signal })
      const changes = openedSnapshot
        ? await changedSinceSnapshot(nodes, openedSnapshot, state.top)
        : changedSince(nodes, state.top, sinceMs)
      for await (const change of changes) yield changeOf(change)
      if (incompleteError) throw incompleteError
    })
}

function folderRestore(deps: Deps): PeerFolders['restore'] {
  const { clock, random, listings, operations, needFolders } = deps

  return (name, atMs, { file, output, ...options } = {}) =>
    operations.run(options, async (signal) => {
      const { version } = options
      if (version === undefined) requireTimeOrSnapshot('atMs', atMs, options.snapshot)
      else requireVersionAlone(atMs, options)

      const request = { ...options, names: pathOf(file), atMs: atMs ?? 0, signal }
      requireRestoreFlags({ ...options, output })

      try {
        await needFolders().requireUnambiguous(name, { signal })
        await commitPendingDeletions(clock, needFolders().get(name), signal)
      } catch (error) {
        // A copy is still attempted after most errors, because locked states must stay readable without the cluster.
        const mayGoOn = output !== undefined && codeOf(error) !== 'FOLDER_EXISTS'
        if (!mayGoOn) throw error
      }

      if (output === undefined) return await restoreInPlace({ folders: needFolders(), clock, listings }, name, request)

      requireCopyFlags(options)
      await requireNoMount(deps, output)
      if (version === undefined) return await restoreCopy(deps, name, { ...request, output })

      return await restoreVersionTo({ folders: needFolders(), clock, random }, name, { ...request, version, output })
    })
}

type RestoreOptions = NonNullable<Parameters<PeerFolders['restore']>[2]>

/** As with a snapshot, the time 0 is ignored. */
function requireVersionAlone(atMs: number | undefined, { snapshot, locked, deletedOnly, undo }: RestoreOptions): void {
  if (atMs || snapshot !== undefined || locked || deletedOnly || undo)
    throw new NodeError(
      'REQUEST_INVALID',
      advise`${option('version', '--version-id')} cannot be combined with a time, a snapshot, ${option('locked')} or ${option('deletedOnly')}`,
    )
}

function requireRestoreFlags({ locked, affectedOnly, snapshot, output }: RestoreOptions): void {
  requireFlag('locked', locked)
  requireFlag('affectedOnly', affectedOnly)

  if (affectedOnly && (snapshot === undefined || output !== undefined))
    throw new NodeError(
      'REQUEST_INVALID',
      advise`${option('affectedOnly')} needs ${option('snapshot')}, and restores in place, without ${option('output', '-o')}`,
    )
  if (locked && output === undefined)
    throw new NodeError(
      'REQUEST_INVALID',
      advise`${option('locked')} writes a copy; give its destination with ${option('output', '-o')}`,
    )
}

function requireCopyFlags({ dryRun, skipUnavailable }: RestoreOptions): void {
  if (dryRun || skipUnavailable)
    throw new NodeError(
      'REQUEST_INVALID',
      advise`${option('dryRun')} and ${option('skipUnavailable')} are for restoring in place, without ${option('output', '-o')}`,
    )
}

function folderPurge({ clock, operations, needFolders }: Deps): PeerFolders['purge'] {
  return (name, file, options = {}) =>
    operations.run(options, async (signal) => {
      await needFolders().requireUnambiguous(name, { signal })
      await commitPendingDeletions(clock, needFolders().get(name), signal)

      const purge = await needFolders().history.purge(name, pathOf(file), signal)
      const earlierNames = outermost(purge.earlierPaths)
      const spared = outermost(purge.sparedPaths)
      const sameContent = purge.sameContentPaths
      const snapshots = await snapshotsAfterPurge(needFolders(), name, { names: pathOf(file), earlierNames }, signal)

      const folder = needFolders().get(name)
      const isLocked = folder?.replication.set.hasNotices
      const hasObjectVersions = folder?.state.state.bucket
      return {
        name,
        file,
        versions: purge.purged,
        ...(earlierNames.length > 0 && { earlierNames }),
        ...(spared.length > 0 && { spared }),
        ...(sameContent.length > 0 && { sameContent }),
        ...snapshots,
        ...(isLocked && { locked: true }),
        ...(hasObjectVersions && { objectVersions: true }),
      }
    })
}

/** Leaves out the paths that are below another one. */
function outermost(paths: readonly string[]): string[] {
  const all = new Set(paths)
  return paths.filter((path) => withAncestors([posix.dirname(path)]).isDisjointFrom(all))
}

/** Returns the snapshots that still have earlier content of the path, also under its earlier names. */
async function snapshotsAfterPurge(
  folders: AllFolders,
  name: string,
  { names, earlierNames }: { names: readonly string[]; earlierNames: readonly string[] },
  signal: AbortSignal,
): Promise<{ snapshots?: string[]; lockedSnapshots?: string[] }> {
  const folder = folders.get(name)
  if (!folder || folder.kept.snapshots.isEmpty) return {}

  return await folders.write(name, signal, async ({ kept }) => {
    await kept.reports.dismissWithin(names, { signal })
    const paths = [names, ...earlierNames.map((path) => path.split('/'))]
    const snapshots = await kept.snapshots.holding(paths, { signal })

    const lockedSnapshots = (await kept.snapshots.list())
      .filter((entry) => snapshots.includes(entry.name) && kept.snapshots.isLocked(entry.snapshot))
      .map((entry) => entry.name)

    return { ...(snapshots.length > 0 && { snapshots }), ...(lockedSnapshots.length > 0 && { lockedSnapshots }) }
  })
}

function versionOf(change: Change): FolderChange {
  return { ...changeOf(change), ...(change.entry && { version: versionIdOf(change.entry) }) }
}

export function changeOf({ what, atMs, sizeBytes, cid, entry: _entry, ...change }: Change): FolderChange {
  return { ...change, change: what, at: timeOf(atMs), size: sizeBytes, cid: cid?.toString() ?? null }
}
