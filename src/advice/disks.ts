// Advice about the disks of a peer's store: adding and removing them, and what to do if one is full or missing.

import { advise, type Sentence } from '../base/suggestions.ts'
import * as commands from './commands.ts'

export function mountOrRemove(path: string): Sentence {
  return advise`mount it, or remove it as lost with '${commands.diskRemoveLost(path)}' before you add another`
}

export function addHome(home: string): Sentence {
  return advise`'${commands.diskAdd(home)}' adds the home directory itself`
}

export const list = advise`'${commands.diskLs()}' lists them`

export const addFirst = advise`add a disk first with '${commands.diskAdd('PATH')}'`

export const makeRoomForRemoval = advise`make room with '${commands.diskAdd('PATH')}' or '${commands.gc()}'`

export function reconnectOrAbandon(path: string): Sentence {
  return advise`reconnect it, or abandon the data on it with '${commands.diskRemoveLost(path)}'`
}

export const makeRoom = advise`see '${commands.diskLs()}'; '${commands.gc()}' or '${commands.diskAdd('PATH')}' makes room`

export const freeSpace = advise`free some space ('${commands.gc()}' may help) and try again`

export const moveHome = advise`put potluck's whole home directory on an ordinary disk, and add this file system with '${commands.diskAdd('PATH')}'`

export const seeStates = advise`see '${commands.diskLs()}'`
