// Advice about synchronizing a folder with its local directory: pauses, held files and selections.

import { advise, type Sentence } from '../base/suggestions.ts'
import * as commands from './commands.ts'

export function acceptOrRevert(name: string): string {
  return `'${commands.folderAccept(name)}' shares the versions on this disk, '${commands.folderRevert(name)}' makes this disk match the shared folder`
}

export const resume = advise`'${commands.folderResume('NAME')}' continues it`

export const resumeToWrite = advise`'${commands.folderResume('NAME')}' resumes it`

export const closeInstead = advise`'${commands.folderClose('NAME')}' stops synchronizing the whole folder on this machine`

export const shortenName = `shorten it on another machine, or with '${commands.folderMv('NAME', 'FROM', 'TO')}'`

export const revertThere = `'${commands.folderRevert('NAME')}' there undoes that`

export const relocateOrRestore = advise`If it was moved, give its new path with '${commands.folderSetPath('NAME')}'. If it was deleted by mistake, '${commands.folderRestore('NAME')}' brings it back`

export const untilHolderDecides = advise`until '${commands.folderAccept('NAME')}' or '${commands.folderRevert('NAME')}' is run on the machine where the file is held`

export const untilYouDecide = `until you run '${commands.folderAccept('NAME')}' or '${commands.folderRevert('NAME')}'`

export const moveOrSelect = `move it, or add it with '${commands.folderSelect('NAME', 'SUBPATH...')}' (list the selected paths too)`

export function selectOrMoveBack(path: string): Sentence {
  return advise`add '${path}' with '${commands.folderSelect('NAME', 'SUBPATH...')}' (list the selected paths too), or move them back`
}

export const whereToFixRules = advise`on that machine, or with '${commands.folderPut('NAME', 'SOURCE', 'FILE')}'`
