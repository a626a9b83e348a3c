// Decides which names and paths a folder's map can hold. Long names need form 4, the format's fourth revision. Pure.

import { limits } from '../../core/limits.ts'
import { folderLimits } from '../limits.ts'
import { mapLimits } from './limits.ts'

/** True for a valid name of a directory entry. Names become paths, so no other name is accepted from other machines. */
export function isName(name: string): boolean {
  const isOne = name !== '' && name !== '.' && name !== '..' && !/[/\0]/.test(name)
  return isOne && name.isWellFormed() && Buffer.byteLength(name) <= mapLimits.nameBytesMax
}

/** True for a name too long for potluck up to 0.4.0, and for most Linux file systems. */
export const isLongName = (name: string): boolean => Buffer.byteLength(name) > limits.nameBytesMax

export const isShortName = (name: string): boolean => isName(name) && !isLongName(name)

export const longNamesIn = (path: string): string[] => (isLongName(path) ? path.split('/').filter(isLongName) : [])

/** The reason why a map cannot hold this path; undefined if it can. */
export function pathFault(path: string): string | undefined {
  const names = path.split('/')
  if (names.length > folderLimits.levelsMax) return `its path has more than ${folderLimits.levelsMax} levels`
  if (names.every(isName)) return undefined
  return `a name in its path is not valid Unicode text of 1 to ${mapLimits.nameBytesMax} bytes`
}
