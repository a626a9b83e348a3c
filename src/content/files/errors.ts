// The errors of converting between users' files and DAGs: invalid names, denied permissions, full disks and malformed
// data.

import { option } from '../../advice/option.ts'
import { CodedError, codeOf, sentenceOf } from '../../base/errors.ts'
import { platform } from '../../base/platform.ts'
import { advise, type Sentence } from '../../base/suggestions.ts'

export type FilesErrorCode =
  | 'NOT_FOUND_PATH'
  | 'PERMISSION'
  | 'DISK_FULL'
  | 'DISK_FAILED'
  | 'NAME_INVALID'
  | 'GET_INCOMPLETE'
  | 'SPECIAL_FILE'
  | 'FILE_CHANGED'
  | 'FILE_IN_USE'
  | 'TOO_DEEP'
  | 'TARGET_EXISTS'
  | 'OPTION_CONFLICT'
  | 'PROFILE_UNKNOWN'
  | 'CODEC_UNSUPPORTED'
  | 'DAG_INVALID'
  | 'VALUE_INVALID'
  | 'ARCHIVES_FULL'
  | 'DAG_TOO_LARGE'
  | 'PATH_NOT_FOUND'
  | 'PATH_TO_VALUE'
  | 'IS_DIRECTORY'
  | 'NOT_DIRECTORY'
  | 'NOT_FILE'
  | 'CAR_INVALID'
  | 'CAR_TRUNCATED'
  | 'MISMATCH'
  | 'HASH_UNSUPPORTED'
  | 'BLOCK_TOO_LARGE'

export class FilesError extends CodedError<FilesErrorCode> {}

/** Converts a file system error to a `FilesError`. `doing` is the verb in "cannot … 'path'". */
export function diskError(error: unknown, doing: string, path: string): FilesError {
  const failed = (code: FilesErrorCode, reason: Sentence, retryable = false) =>
    new FilesError(code, advise`cannot ${doing} '${path}': ${reason}`, { cause: error, retryable })

  switch (codeOf(error)) {
    case 'ENOENT':
    case 'ENOTDIR':
      return failed('NOT_FOUND_PATH', 'there is no such file or directory')
    case 'EACCES':
    case 'EPERM':
      return failed('PERMISSION', `you do not have permission${permissionHint(error)}`)
    case 'EROFS':
      return failed('PERMISSION', 'the disk is read-only')
    case 'ENOSPC':
    case 'EDQUOT':
      return failed('DISK_FULL', 'the disk is full')
    case 'ENAMETOOLONG':
      return failed('NAME_INVALID', 'the name is too long for this disk, or the path for this system')
    case 'EEXIST':
    case 'EISDIR':
    case 'ENOTEMPTY':
      return failed(
        'TARGET_EXISTS',
        advise`something else is already there; a file or link is replaced only with ${option('overwrite')}`,
      )
    case 'EBUSY':
    case 'ETXTBSY':
      return failed('FILE_IN_USE', 'another program is using it', true)
    case 'ELOOP':
      return failed('TARGET_EXISTS', 'it is a symbolic link, which is not followed here')
    default:
      return failed('DISK_FAILED', sentenceOf(error), true)
  }
}

/** A suffix for a permission error that names the likely cause on macOS or Windows. */
function permissionHint(error: unknown): string {
  // On macOS, the privacy rules cause EPERM, while permission bits cause EACCES.
  if (platform.name === 'darwin' && codeOf(error) === 'EPERM')
    return `; unless it is locked, allow ${process.execPath} (or your terminal) in System Settings > Privacy & Security > Full Disk Access`
  if (!platform.hasSharingViolations) return ''
  const isLink = (error as NodeJS.ErrnoException).syscall === 'symlink'
  return isLink ? '; symbolic links need Developer Mode' : ', or another program has it open'
}
