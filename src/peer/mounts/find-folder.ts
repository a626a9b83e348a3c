// Finds the folder of a mount by its ID, which follows a rename, a merge and a conversion but never leads to a namesake.

import { type Clock, sleep } from '../../base/clock.ts'
import type { AllFolders } from '../../folders/registry/all-folders.ts'
import { FoldersError } from '../../folders/errors.ts'
import { typedIdOf } from '../../folders/registry/namesakes.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import type { Online } from '../node/online.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import type { MountRow } from './rows.ts'
import { mountTimes } from './limits.ts'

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

/** Opens it if it is closed, as it is after a removal was undone. Throws FOLDER_UNKNOWN. */
export async function attachFolder(deps: FindFolderDeps, row: MountRow, signal: AbortSignal): Promise<OpenFolder> {
  const folders = deps.needFolders()
  await folders.private.current()
  // In a conversion, the plain folder closes before the private one takes over.
  if (!openFolderOf(deps, row)) await folders.conversions.move(row.folderId, signal)
  for await (const { ids } of openFolderOf(deps, row) ? [] : folders.known({ signal }))
    if (ids.includes(row.folderId)) await folders.attach(typedIdOf(row.folderId), signal)
  const folder = openFolderOf(deps, row)
  if (!folder) throw gone(row)
  return folder
}

/** A plain folder goes by its name, which outlasts a conversion, unless that leads to a namesake. */
export function routeOf({ online }: FindFolderDeps, { folderId, name }: MountRow): string {
  const folders = online()?.folders
  const hasNamesake = folders?.get(name)?.isPrivate && !folders.conversions.successorOf(folderId)
  return isPrivateId(folderId) || hasNamesake ? typedIdOf(folderId) : name
}

function gone({ name }: MountRow): FoldersError {
  return new FoldersError('FOLDER_UNKNOWN', `the folder '${name}' has been removed, or is not known here any more`)
}
