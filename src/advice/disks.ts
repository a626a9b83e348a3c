// Advice about the disks of a peer's store: adding and removing them, and what to do if one is full or missing.
import { shellWord } from '../base/shell-word.ts'

export function mountOrRemove(path: string): string {
  return `mount it, or remove it as lost with 'potluck disk remove ${shellWord(path)} --lost' before you add another`
}

export function addHome(home: string): string {
  return `'potluck disk add ${shellWord(home)}' adds the home directory itself`
}

export const list = "'potluck disk ls' lists them"

export const addFirst = "add a disk first with 'potluck disk add PATH'"

export const makeRoomForRemoval = "make room with 'potluck disk add PATH' or 'potluck gc'"

export function reconnectOrAbandon(path: string): string {
  return `reconnect it, or abandon the data on it with 'potluck disk remove ${shellWord(path)} --lost'`
}

export const makeRoom = "see 'potluck disk ls'; 'potluck gc' or 'potluck disk add PATH' makes room"

export const freeSpace = "free some space ('potluck gc' may help) and try again"

export const moveHome =
  "put potluck's whole home directory on an ordinary disk, and add this file system with 'potluck disk add PATH'"

export const seeStates = "see 'potluck disk ls'"
