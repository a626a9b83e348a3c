// Turns a failed hub request into a message that names the hub, the problem and, where possible, the fix.
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { RoutingError } from './errors.ts'

const certificateProblems: Record<string, string> = {
  CERT_HAS_EXPIRED: 'it has expired',
  CERT_NOT_YET_VALID: 'it is not valid yet; is the clock of this machine right?',
  DEPTH_ZERO_SELF_SIGNED_CERT: 'it is self-signed',
  ERR_TLS_CERT_ALTNAME_INVALID: 'it was made for another name',
  SELF_SIGNED_CERT_IN_CHAIN: 'this machine does not trust its issuer',
  UNABLE_TO_GET_ISSUER_CERT: 'its issuer is unknown',
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: 'its issuer is unknown',
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: 'its issuer is unknown',
}

const connectionProblems: Record<string, string> = {
  ECONNREFUSED: 'connection refused; check that the hub is running and the port is correct',
  ECONNRESET: 'it hung up',
  EHOSTUNREACH: 'there is no route to that machine',
  ENETUNREACH: 'there is no route to that machine',
  ENOTFOUND: 'there is no machine of that name',
  EAI_AGAIN: 'its name cannot be looked up now',
  ETIMEDOUT: 'that machine does not answer',
  TIMED_OUT: 'it did not answer in time',
}

/** A hub has asked for a pause. */
export class HubBusy extends RoutingError {
  readonly pauseMs: number

  constructor(sentence: string, pauseMs: number) {
    super('HUB_FAILED', sentence, { retryable: true })
    this.pauseMs = pauseMs
  }
}

/** Wraps any error from a hub request as HUB_FAILED with a complete message. */
export function hubFailure(hub: string, error: unknown): RoutingError {
  const sentence = `the hub ${hub} ${whatIsWrong(error)}`
  if (error instanceof HubBusy) return new HubBusy(sentence, error.pauseMs)

  return new RoutingError('HUB_FAILED', sentence, { retryable: true, cause: error })
}

function whatIsWrong(error: unknown): string {
  if (error instanceof RoutingError) return error.message

  const cause = deepest(error)
  const code = codeOf(cause) ?? ''

  if (Object.hasOwn(certificateProblems, code) || /CERT/.test(code)) {
    const reason = certificateProblems[code] ?? `OpenSSL says ${code}`
    return `has an invalid certificate: ${reason}; no query was sent`
  }
  if (/SSL|TLS|EPROTO/.test(code)) return `does not speak TLS there (${code}): was http:// meant?`
  if (code.startsWith('HPE_')) return 'does not speak HTTP there: is the port right?'

  return `is not reachable: ${connectionProblems[code] ?? sentenceOf(cause)}`
}

// The innermost cause. A host name with several addresses fails with one error for each; the first is used.
function deepest(error: unknown): unknown {
  let inner = error
  for (let depth = 0; depth < 4; depth++) {
    const { cause, errors } = (inner ?? {}) as { cause?: unknown; errors?: unknown[] }
    const next = cause ?? errors?.[0]
    if (next === undefined) break
    inner = next
  }
  return inner
}
