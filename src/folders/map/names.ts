// Which names and paths a folder's map can hold, and which of them need form 4. Pure.
import { limits } from '../../core/limits.ts'
import { mapLimits } from './limits.ts'

/** One entry of a directory can be named so. Nothing else may come from others: names become paths. */
export function isName(name: string): boolean {
  const isOne = name !== '' && name !== '.' && name !== '..' && !/[/\0]/.test(name)
  return isOne && name.isWellFormed() && Buffer.byteLength(name) <= mapLimits.nameBytesMax
}

/** Releases up to 0.4.0 cannot read such a name, and most Linux file systems cannot hold it. */
export const isLongName = (name: string): boolean => Buffer.byteLength(name) > limits.nameBytesMax

export const isShortName = (name: string): boolean => isName(name) && !isLongName(name)

export const longNamesIn = (path: string): string[] => (isLongName(path) ? path.split('/').filter(isLongName) : [])

/** Why no map can hold this path. */
export function pathFault(path: string): string | undefined {
  const names = path.split('/')
  if (names.length > limits.folderLevelsMax) return `its path has more than ${limits.folderLevelsMax} levels`
  if (names.every(isName)) return undefined
  return `a name in its path is not valid Unicode text of 1 to ${mapLimits.nameBytesMax} bytes`
}
