// Checks the path and the time that a sender gives for an upload to a link, by HTTP or with a ticket. Pure.
import { FilesError } from '../../../content/files/errors.ts'
import { foldedName } from '../../../content/files/write/names.ts'
import { limits } from '../../../core/limits.ts'
import { databaseOf } from '../../../folders/disk/sqlite/journals.ts'
import { SystemFiles } from '../../../folders/ignore/system-files.ts'
import { originalOf } from '../../../folders/map/conflict-names.ts'

export const uploadPathLimits = { depthMax: 32, bytesMax: 1024 } as const

const systemFiles = new SystemFiles('')

/** Any machine may have such a file unshared, and would share it as soon as the folder has one of its name. */
const isSystemFile = (folded: string): boolean => systemFiles.has(folded, false) || systemFiles.has(folded, true)

/** Splits a path below a link's directory at its slashes. Throws NAME_INVALID, without quoting the sender's text. */
export function parseUploadPath(path: string, { isDirectory = false } = {}): string[] {
  const { depthMax, bytesMax } = uploadPathLimits
  if (Buffer.byteLength(path) > bytesMax)
    throw new FilesError('NAME_INVALID', `a path must not be longer than ${bytesMax} bytes`)

  const names = path.split('/')
  if (names.length > depthMax) throw new FilesError('NAME_INVALID', `a path must not have more than ${depthMax} levels`)

  for (const [at, name] of names.entries()) requireHarmless(name, { isFile: !isDirectory && at === names.length - 1 })
  return names
}

/**
 * Control characters, and the embeddings, overrides and isolates that can reverse a name's letters. The marks of
 * direction cannot, and are common in Hebrew and Arabic names.
 */
const controls = /[\p{Cc}\p{Cs}\u202a-\u202e\u2066-\u2069]/u

/** Refuses a name that hides or disguises an entry, or affects other files, as a SQLite journal does. */
function requireHarmless(name: string, { isFile }: { isFile: boolean }): void {
  const folded = foldedName(name)
  const problems = [
    { applies: name === '', text: 'be empty' },
    { applies: name.length > limits.nameUnitsMax, text: `have more than ${limits.nameUnitsMax} characters` },
    { applies: name.includes('\\'), text: 'contain a backslash' },
    { applies: controls.test(name), text: 'contain control characters' },
    { applies: folded.startsWith('.'), text: 'start with a dot' },
    { applies: isSystemFile(folded), text: 'be that of a system file, such as Thumbs.db' },
    { applies: isFile && databaseOf(folded) !== undefined, text: 'be that of a database journal' },
    { applies: originalOf(name) !== undefined, text: 'be that of a conflict copy' },
  ]
  const problem = problems.find(({ applies }) => applies)
  if (problem) throw new FilesError('NAME_INVALID', `the name of a file or directory must not ${problem.text}`)
}

/** True for a name that is refused for the kind of file that has it, and not for its spelling. */
export function isUnwantedKind(name: string): boolean {
  const folded = foldedName(name)
  if (folded.startsWith('.') || isSystemFile(folded)) return true

  return databaseOf(folded) !== undefined || originalOf(name) !== undefined
}

/** A time from 1970 until now. A later one would make the upload look newer than the edits that follow it. */
export function uploadTimeOf(sentMs: number | undefined, nowMs: number): number {
  const timeMs = sentMs === undefined || Number.isNaN(sentMs) ? nowMs : sentMs
  return Math.round(Math.max(0, Math.min(timeMs, nowMs)))
}
