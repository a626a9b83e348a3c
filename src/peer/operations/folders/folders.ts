// Assembles the folder operations of a running peer. Each method checks its arguments, runs as one operation, and
// returns the API's types.
//
// `folders.get` and `folders.need` find a folder that is open here; `need` throws if there is none.
import type { FolderInfo } from '../../../api/folders.ts'
import type { PeerFolders } from '../../../api/operations.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { commitPendingDeletions } from '../../findings/barrier.ts'
import { withFolderArguments } from '../../ground/folders/arguments.ts'
import { requireReplicated } from '../../ground/folders/copies.ts'
import { folderFiles } from '../../ground/folders/files.ts'
import { ListingCache } from '../../ground/folders/listings.ts'
import { folderAccess } from './access.ts'
import { folderBatches } from './batches.ts'
import { folderBrowse } from './browse.ts'
import { folderChecks } from './checks.ts'
import { folderHidden } from './hidden.ts'
import { folderHistory } from './history.ts'
import { listFolders } from './list.ts'
import { localOptions } from './local-options.ts'
import { folderLocks } from './lock-list.ts'
import { folderMerge } from './merge.ts'
import type { FolderMethodDeps } from './method-deps.ts'
import { folderReads } from './reads.ts'
import { folderRemove } from './removal.ts'
import { folderSet } from './settings.ts'
import { folderCreate, folderOpen, folderShare, type PlaceDeps, requireOutside } from './share.ts'
import { folderSnapshots } from './snapshots.ts'
import { folderStatus, fullStatusOf } from './status.ts'
import { folderUploads } from './uploads.ts'

export function peerFolders(deps: FolderMethodDeps): PeerFolders {
  return withFolderArguments(folderMethods(deps), deps.needFolders)
}

function folderMethods(deps: FolderMethodDeps): PeerFolders {
  const { operations, needFolders } = deps
  const listings = new ListingCache()
  const statusOf = (folder: OpenFolder, signal: AbortSignal, measures = false): Promise<FolderInfo> =>
    fullStatusOf(deps, folder, { signal, measures })

  return {
    create: folderCreate(deps),
    share: folderShare(deps),
    open: folderOpen(deps),
    set: folderSet(deps),
    list: (options = {}) => operations.stream(options, (signal) => listFolders(needFolders(), { ...options, signal })),
    hidden: folderHidden(deps),
    status: folderStatus(deps),
    locks: folderLocks(deps),
    merge: folderMerge(deps),
    ...folderHistory({ ...deps, listings }),
    ...folderSnapshots(deps),
    ...folderAccess(deps),
    ...folderChecks(deps, statusOf),
    ...folderFiles(deps, listings),
    ...folderReads(deps),
    ...folderBatches(deps, listings),
    ...folderUploads(deps, listings),
    browse: folderBrowse(deps, listings),
    ...localOptions(deps),
    remove: folderRemove(deps),
    close: folderClose(deps),
  }
}

/** Resolves the symbolic links of a path that may not exist yet. Throws if a folder's files may not be put there. */
export async function checkedPlace(deps: PlaceDeps, path: string): Promise<string> {
  const real = await deps.environment.futurePath(path)
  await requireOutside(deps, real)

  return real
}

function folderClose(deps: FolderMethodDeps): PeerFolders['close'] {
  const { operations, needFolders } = deps

  return (name, options = {}) =>
    operations.run(options, async (signal) => {
      const folders = needFolders()
      deps.mounts().requireNone(folders.need(name))

      const hasDirectory = folders.need(name).options.path !== undefined
      if (!hasDirectory) await requireReplicated({ clock: deps.clock, folders }, name, { signal })

      await commitPendingDeletions(deps.clock, folders.get(name), signal)
      const closed = folders.need(name).options
      await folders.close(name)
      return { name: closed.name, path: closed.path ?? '' }
    })
}
