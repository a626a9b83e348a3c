// Errors as a paired device sees them. Many messages name directories, machines or addresses, so a message is passed on
// only if its error code is listed here.
import { CodedError } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { type AnyErrorCode, describeError } from '../../home/errors.ts'

class DeviceError extends CodedError<AnyErrorCode> {}

/** The codes whose messages mention only the request and paths inside the folder. */
const passedOn: ReadonlySet<string> = new Set<AnyErrorCode>([
  'ACCESS_DENIED',
  'CLIENT_GONE',
  'FOLDER_PATH_UNKNOWN',
  'LOGINS_LIMITED',
  'NAME_INVALID',
  'NO_THUMBNAIL',
  'NOT_DIRECTORY',
  'PAIRING_REFUSED',
  'PATH_NOT_FOUND',
  'REQUEST_INVALID',
  'RULES_PROTECTED',
  'STOPPING',
  'TARGET_EXISTS',
  'THUMBNAILS_BUSY',
  'TOKEN_INVALID',
  'TOO_DEEP',
  'UPLOAD_UNKNOWN',
  'UPLOADS_FULL',
])

const full = 'the machine that runs potluck has no space left; free some there and try again'
const unavailable = 'this content is on other machines, which cannot be reached now; try again later'

const replacements: Partial<Record<AnyErrorCode, string>> = {
  DISK_FULL: full,
  STORE_FULL: full,
  FOLDER_INCOMPLETE: 'this folder does not list all its files yet; try again later',
  FOLDER_PAUSED: 'this folder is paused or not available now; its page on the machine that runs potluck says why',
  FOLDER_UNKNOWN: 'this folder no longer exists',
  NO_PROVIDERS: unavailable,
  NOT_FOUND: unavailable,
  QUORUM_UNAVAILABLE: unavailable,
  ROLE_REFUSED: 'this folder cannot be changed through this machine',
  TIMED_OUT: 'this took too long; try again later',
}

/**
 * The error to show to a device. A `CodedError` keeps its code. If the code is in neither `passedOn` nor
 * `replacements`, the message is logged and the device gets a generic one.
 */
export function deviceError(error: unknown, log: Log): Error {
  if (error instanceof DeviceError) return error

  const { code, message } = describeError(error)
  if (error instanceof CodedError && passedOn.has(code)) return error

  const replacement = replacements[code as AnyErrorCode]
  if (!replacement) log.warn(`a request of a paired device failed: ${message}`)

  const shown = replacement ?? 'potluck could not do this; its log says why'
  const shownCode = error instanceof CodedError ? (code as AnyErrorCode) : 'API_FAILED'
  return new DeviceError(shownCode, shown)
}
