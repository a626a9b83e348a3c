// Errors as WebDAV clients get them: an HTTP status with a sentence or a precondition element.
import { describeError } from '../../peer/home/errors.ts'
import { type Markup, XmlError } from '../http/xml.ts'

export class Refusal extends Error {
  readonly status: number
  /** The precondition element of RFC 4918, section 16. */
  readonly condition: Markup | undefined
  readonly headers: Readonly<Record<string, string | number>>

  constructor(
    status: number,
    why: string,
    { condition, headers = {} }: Partial<Pick<Refusal, 'condition' | 'headers'>> = {},
  ) {
    super(why)
    this.status = status
    this.condition = condition
    this.headers = headers
  }
}

const statuses: Record<string, number> = {
  FOLDER_UNKNOWN: 404,
  FOLDER_PATH_UNKNOWN: 404,
  NAME_INVALID: 400,
  NO_ROOM: 507,
}

export function refusalOf(error: unknown): Refusal {
  if (error instanceof Refusal) return error
  if (error instanceof XmlError) return new Refusal(error.code === 'XML_TOO_LARGE' ? 413 : 400, error.message)

  const { code, message, http } = describeError(error)
  // Report content that cannot be fetched as 503: after a 404, a sync client would delete its own copy.
  const usualStatus = http === 404 ? 503 : http
  return new Refusal(statuses[code] ?? usualStatus, message)
}
