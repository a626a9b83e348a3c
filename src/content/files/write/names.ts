// Validates names from a DAG, which are untrusted. Before a name becomes part of a path, it must denote exactly one
// directory entry on this platform. Pure.
import { sep } from 'node:path'
import { limits } from '../../../core/limits.ts'
import { FilesError } from '../errors.ts'

/** Throws NAME_INVALID unless the name is valid for a directory entry on this platform. */
export function requireEntryName(name: string, platform: NodeJS.Platform): void {
  let problem = problemOf(name)
  if (platform === 'win32') problem ??= windowsProblemOf(name)
  if (problem) throw invalidName(name, problem)
}

/** Like `requireEntryName`, for a caller that checks the rules of Windows itself, before it uses the name. */
export function requireSingleName(name: string): void {
  const problem = problemOf(name)
  if (problem) throw invalidName(name, problem)
}

function invalidName(name: string, problem: string): FilesError {
  return new FilesError('NAME_INVALID', `the name ${quoted(name)} cannot be used here: ${problem}`)
}

/** Throws NAME_INVALID unless every segment is a valid name, so that the path cannot leave its directory. */
export function requirePath(path: string, platform: NodeJS.Platform): void {
  for (const name of path.split('/')) requireEntryName(name, platform)
}

function problemOf(name: string): string | undefined {
  if (name === '') return 'it is empty'
  if (name === '.' || name === '..') return 'it refers to another directory'
  if (name.includes('/') || name.includes('\0')) return 'it contains a slash or a null character'
  if (name.length > limits.nameUnitsMax) return `it has ${name.length} characters, more than ${limits.nameUnitsMax}`
  return undefined
}

// https://learn.microsoft.com/windows/win32/fileio/naming-a-file
export function windowsProblemOf(name: string): string | undefined {
  if (/[\\:*?"<>|\u0001-\u001f]/.test(name)) return 'it has characters that Windows does not allow'
  if (/[. ]$/.test(name)) return 'it ends with a dot or a space, which Windows does not allow'
  if (/^(con|prn|aux|nul|conin\$|conout\$|(com|lpt)[\d¹²³]) *(\.|$)/i.test(name))
    return 'Windows reserves it for a device'
  return undefined
}

function quoted(name: string): string {
  return JSON.stringify(name.length > 80 ? `${name.slice(0, 80)}…` : name)
}

/** Normalizes case and Unicode form. Names with the same result may be one file on macOS and Windows. */
export function foldedName(name: string): string {
  return name.normalize('NFC').toLowerCase()
}

/** Like `join` for parts that are already normalized. It saves the microseconds that `join` spends on checking them. */
export function joinNormalized(folder: string, name: string): string {
  return folder.endsWith(sep) ? folder + name : folder + sep + name
}

/** True if a normalized absolute path is the directory or is below it. */
export function isWithin(path: string, directory: string): boolean {
  return joinNormalized(path, '').startsWith(joinNormalized(directory, ''))
}
