// The errors that applications see. An abort or a timeout stays a DOMException with its usual name, and has a code as
// well.
import { CodedError } from '../../base/errors.ts'
import { type AnyErrorCode, describeError as describeCodedError, NodeError } from '../../peer/home/errors.ts'

/** The `code` of a PotluckError. Later releases may add codes. */
export type ErrorCode = AnyErrorCode

/** Every error of potluck is an instance of this class. */
export abstract class PotluckError extends CodedError<ErrorCode> {
  static override [Symbol.hasInstance](value: unknown): value is PotluckError {
    return value instanceof CodedError || abortReasons.get(value as object) === true
  }
}

type CancellationCode = 'ABORTED' | 'TIMED_OUT'

class CancelledError extends CodedError<CancellationCode> {}

/** The reasons with which callers' signals have aborted, and whether each has been given a code. */
const abortReasons = new WeakMap<object, boolean>()

/**
 * Returns the error that a call throws when its signal aborts. That is the abort reason itself, because callers compare
 * it by identity. A DOMException gets a potluck code in place of its legacy numeric one; other reasons are unchanged.
 */
export function abortErrorOf(reason: unknown = new DOMException('This operation was aborted', 'AbortError')): unknown {
  if (typeof reason !== 'object' || reason === null || abortReasons.has(reason)) return reason

  const isStandard = Object.prototype.toString.call(reason) === '[object DOMException]' && Object.isExtensible(reason)
  abortReasons.set(reason, isStandard)
  if (!isStandard) return reason

  const code = cancellationCodeOf(reason)
  const fields = { code, retryable: code === 'TIMED_OUT' }
  for (const [name, value] of Object.entries(fields)) {
    Reflect.defineProperty(reason, name, { value, configurable: true, writable: true })
  }

  return reason
}

function cancellationCodeOf(error: unknown): CancellationCode | undefined {
  const name = (error as Partial<Error> | null | undefined)?.name
  if (name === 'TimeoutError') return 'TIMED_OUT'
  return name === 'AbortError' || abortReasons.has(error as object) ? 'ABORTED' : undefined
}

/**
 * The code, message, exit code and HTTP status of anything thrown. An error that is not potluck's has the code
 * INTERNAL, unless it is an abort or a timeout.
 */
export function describeError(error: unknown): ReturnType<typeof describeCodedError> {
  const code = error instanceof CodedError ? undefined : cancellationCodeOf(error)
  if (!code) return describeCodedError(error)

  const message = (error as Partial<Error>).message ?? 'the call was aborted'
  return describeCodedError(new CancelledError(code, message))
}

export function wrongArgument(what: string, wanted: string, given: unknown): NodeError {
  // For an object, this is `NAME` out of `[object NAME]`.
  const kind = typeof given === 'object' ? Object.prototype.toString.call(given).slice(8, -1) : typeof given
  return new NodeError('REQUEST_INVALID', `${what} must be ${wanted} (got ${kind})`)
}
