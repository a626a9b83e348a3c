// Advice about the disks of a peer's store: adding and removing them, and what to do if one is full or missing.
import * as commands from './commands.ts'

export function mountOrRemove(path: string): string {
  return `mount it, or remove it as lost with '${commands.diskRemoveLost(path)}' before you add another`
}

export function addHome(home: string): string {
  return `'${commands.diskAdd(home)}' adds the home directory itself`
}

export const list = `'${commands.diskLs()}' lists them`

export const addFirst = `add a disk first with '${commands.diskAdd('PATH')}'`

export const makeRoomForRemoval = `make room with '${commands.diskAdd('PATH')}' or '${commands.gc()}'`

export function reconnectOrAbandon(path: string): string {
  return `reconnect it, or abandon the data on it with '${commands.diskRemoveLost(path)}'`
}

export const makeRoom = `see '${commands.diskLs()}'; '${commands.gc()}' or '${commands.diskAdd('PATH')}' makes room`

export const freeSpace = `free some space ('${commands.gc()}' may help) and try again`

export const moveHome = `put potluck's whole home directory on an ordinary disk, and add this file system with '${commands.diskAdd('PATH')}'`

export const seeStates = `see '${commands.diskLs()}'`
