// Advice about folders as a whole: finding and opening them, access to them, and folders that share a name.

import { advise, type Sentence } from '../base/suggestions.ts'
import * as commands from './commands.ts'

export const grantFirst = advise`run '${commands.folderGrant('NAME', 'MACHINE')}' for another machine first`

export const seeStatus = advise`'${commands.folderStatus()}' says why`

export const findUnknown = advise`'${commands.folderLs()}' lists the folders that this machine may read. For a private folder, run '${commands.folderGrant('NAME', 'MACHINE')}' on a machine that can write to it; for a removed folder, run '${commands.pinRestore('NAME')}'`

/** For an unknown folder whose name may be a folder's name followed by a path, which `link` and `get` take. */
export function splitPath(name: string): Sentence {
  const [, folder, path] = /^([^/.~][^/]*)\/(.+)$/.exec(name) ?? []
  if (!folder || !path) return ''

  return advise`a path in a folder is a separate argument, as in '${commands.folderVersions(folder, path)}'. `
}

export const awaitScan = advise`try again after '${commands.wait()}', or see '${commands.folderStatus()}'`

export const seeList = advise`see '${commands.folderLs()}'`

export const listOrOpen = advise`'${commands.folderLs()}' shows all folders, and '${commands.folderOpen('NAME')}' opens one`

export function closeNamesake(id: string): Sentence {
  return advise`Use the other folder on a machine that has it open, or run '${commands.folderClose(id)}' first`
}

export function removeNamesake(id: string): Sentence {
  return advise`If the open folder was shared by mistake, run '${commands.folderRm(id)}' on an admin machine, which keeps its files; '${commands.folderOpen('NAME', 'PATH')}' then merges them into the other folder`
}

export function openExisting(name: string, path: string): Sentence {
  return advise`'${commands.folderOpen(name, path)}' synchronizes this directory with it`
}
