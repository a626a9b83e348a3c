// The errors of shared folders. A failure to read or write a single file is not among them: the folder's status reports
// it.
import * as folderAdvice from '../advice/folders.ts'
import * as historyAdvice from '../advice/history.ts'
import { CodedError } from '../base/errors.ts'
import { advise } from '../base/suggestions.ts'

export type FoldersErrorCode =
  | 'BUCKET_STATE'
  | 'FOLDER_EXISTS'
  | 'FOLDER_INCOMPLETE'
  | 'FOLDER_INVALID'
  | 'FOLDER_PATH_UNKNOWN'
  | 'FOLDER_PAUSED'
  | 'FOLDER_UNKNOWN'
  | 'LOCK_INVALID'
  | 'LOCKED'
  | 'NAME_TAKEN'
  | 'RECOVERY_INCOMPLETE'
  | 'RECOVERY_KEY_INVALID'
  | 'RECOVERY_REFUSED'
  | 'REF_AMBIGUOUS'
  | 'REQUEST_INVALID'
  | 'RULES_PROTECTED'
  | 'SELECTION_INVALID'
  | 'SNAPSHOT_EXISTS'
  | 'SNAPSHOT_INVALID'
  | 'SNAPSHOT_UNKNOWN'
  | 'VERSION_UNAVAILABLE'

export class FoldersError extends CodedError<FoldersErrorCode> {}

/** The error for malformed data from a peer or the disk. */
export function invalid(what: string): FoldersError {
  return new FoldersError('FOLDER_INVALID', `invalid folder data from a peer or the disk: ${what}`)
}

/** The error for a restore to a time at which the path did not exist. */
export function nothingThen(names: readonly string[]): FoldersError {
  const where = names.length === 0 ? 'in the folder' : `at '${names.join('/')}'`
  const why = advise`there was nothing ${where} at that time; ${historyAdvice.listVersions}`
  return new FoldersError('FOLDER_PATH_UNKNOWN', why)
}

/** The error for a purge that would either leave the content in the original's history, or delete that history unasked. */
export function purgeOfBackup(path: string, original: string): FoldersError {
  const why = `'${path}' is a backup of '${original}', whose history has the same content`
  const advice = `purge '${original}' first, which deletes all its earlier versions, and then the backup`
  return new FoldersError('REQUEST_INVALID', `nothing was purged: ${why}; ${advice}`)
}

export function unknownFolder(name: string): FoldersError {
  const advice = advise`${folderAdvice.splitPath(name)}${folderAdvice.findUnknown}`
  return new FoldersError('FOLDER_UNKNOWN', advise`there is no folder '${name}' here; ${advice}`)
}
