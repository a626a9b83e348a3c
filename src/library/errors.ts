// The errors that applications see. An abort or a timeout stays a DOMException with its usual name, and has a code as well.
import { CodedError } from '../base/errors.ts'
import { type AnyErrorCode, describeError as describeOwn, NodeError } from '../home/errors.ts'

/** The `code` of a PotluckError. Later releases may add codes. */
export type ErrorCode = AnyErrorCode

/** Every error of potluck is an instance of this class. */
export abstract class PotluckError extends CodedError<ErrorCode> {
  static override [Symbol.hasInstance](value: unknown): value is PotluckError {
    return value instanceof CodedError || value instanceof Cancellation
  }
}

type CancellationCode = 'ABORTED' | 'TIMED_OUT'

class Cancellation extends DOMException {
  constructor(code: CancellationCode, cause: Error) {
    super(cause.message, cause.name)
    Object.defineProperties(this, {
      code: { value: code, enumerable: true },
      retryable: { value: code === 'TIMED_OUT', enumerable: true },
      cause: { value: cause },
    })
  }
}

class CancelledError extends CodedError<CancellationCode> {}

/** Reasons that callers have given to `abort`. They are thrown unchanged, so that callers can recognize them. */
const ownReasons = new WeakSet<object>()

/** What a call throws when its signal aborts with this reason. */
export function abortErrorOf(reason: unknown = new DOMException('This operation was aborted', 'AbortError')): unknown {
  const isStandard = Object.prototype.toString.call(reason) === '[object DOMException]'
  if (isStandard) return new Cancellation(cancellationCodeOf(reason) ?? 'ABORTED', reason as Error)
  if (typeof reason === 'object' && reason !== null) ownReasons.add(reason)
  return reason
}

function cancellationCodeOf(error: unknown): CancellationCode | undefined {
  const name = (error as Partial<Error> | null | undefined)?.name
  if (name === 'TimeoutError') return 'TIMED_OUT'
  return name === 'AbortError' || error instanceof Cancellation || ownReasons.has(error as object)
    ? 'ABORTED'
    : undefined
}

/** The code, message, exit code and HTTP status of anything thrown. An error that is not potluck's has the code INTERNAL. */
export function describeError(error: unknown): ReturnType<typeof describeOwn> {
  const code = error instanceof CodedError ? undefined : cancellationCodeOf(error)
  return describeOwn(
    code ? new CancelledError(code, (error as Partial<Error>).message ?? 'the call was aborted') : error,
  )
}

export function wrongArgument(what: string, wanted: string, given: unknown): NodeError {
  const kind = typeof given === 'object' ? Object.prototype.toString.call(given).slice(8, -1) : typeof given
  return new NodeError('REQUEST_INVALID', `${what} must be ${wanted} (got ${kind})`)
}
