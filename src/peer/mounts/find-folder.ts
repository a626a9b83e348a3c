// Finds the folder of a mount by its ID. The lookup still works after a rename, a merge or a conversion to a private
// folder, and does not return an unrelated folder with the same name.

import { type Clock, sleep } from '../../base/clock.ts'
import { acceptPartial, Inconclusive } from '../../core/inconclusive.ts'
import { FoldersError } from '../../folders/errors.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import type { AllFolders } from '../../folders/registry/all-folders.ts'
import { typedIdOf } from '../../folders/registry/namesakes.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import type { Online } from '../node/online.ts'
import { mountTimes } from './limits.ts'
import type { MountRow } from './rows.ts'

export interface FindFolderDeps {
  clock: Clock
  online: () => Online | undefined
  needFolders: () => AllFolders
}

export function openFolderOf({ online }: FindFolderDeps, { folderId }: MountRow): OpenFolder | undefined {
  const folders = online()?.folders
  const id = folders?.conversions.successorOf(folderId) ?? folderId
  return folders?.all().find(({ ids, isClosed }) => !isClosed && ids.includes(id))
}

/** Waits for a folder that is being reopened. Throws FOLDER_UNKNOWN. */
export async function awaitFolder(deps: FindFolderDeps, row: MountRow, signal: AbortSignal): Promise<OpenFolder> {
  for (let ms = 0; ms < mountTimes.handOverMs; ms += mountTimes.handOverPollMs) {
    const folder = openFolderOf(deps, row)
    if (folder) return folder
    await sleep(deps.clock, mountTimes.handOverPollMs, signal)
  }

  throw gone(row)
}

/** Returns the folder, and opens it first if necessary, as after its removal was undone. Throws FOLDER_UNKNOWN. */
export async function attachFolder(deps: FindFolderDeps, row: MountRow, signal: AbortSignal): Promise<OpenFolder> {
  const folders = deps.needFolders()
  await folders.private.current()

  // When a folder is made private, the plain one closes before the private one takes over. If neither is open, let that
  // hand-over finish first.
  if (!openFolderOf(deps, row)) await folders.conversions.move(row.folderId, signal)

  // Ask the cluster only if the folder is still not open. The list is `Inconclusive` if too few members answered.
  const clusterFolders = openFolderOf(deps, row) ? [] : await folders.known({ signal })
  for (const { ids } of acceptPartial(clusterFolders)) {
    if (ids.includes(row.folderId)) await folders.attach(typedIdOf(row.folderId), signal)
  }

  const folder = openFolderOf(deps, row)
  if (!folder) throw clusterFolders instanceof Inconclusive ? clusterFolders.error : gone(row)
  return folder
}

/**
 * The text by which to look up the folder. For a plain folder that is its name, which survives a conversion, unless an
 * unrelated private folder has the same name. Otherwise it is the ID.
 */
export function routeOf({ online }: FindFolderDeps, { folderId, name }: MountRow): string {
  const folders = online()?.folders
  const hasNamesake = folders?.get(name)?.isPrivate && !folders.conversions.successorOf(folderId)
  return isPrivateId(folderId) || hasNamesake ? typedIdOf(folderId) : name
}

function gone({ name }: MountRow): FoldersError {
  return new FoldersError('FOLDER_UNKNOWN', `the folder '${name}' has been removed, or is not known here any more`)
}
