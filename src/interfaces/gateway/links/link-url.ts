// Parses the URLs of links, and builds redirects between them. A URL has the form `/link/SECRET/PATH?QUERY`, and
// its path cannot lead out of the link.
import { percentDecoded } from '../../../base/name-bytes.ts'
import type { Reply } from '../reply.ts'
import { common } from './replies.ts'

/** The parts of `/link/SECRET`, which may be followed by a path and a query. */
export interface LinkUrl {
  secret: string
  /** Begins with a slash. Undefined if not even a slash follows the secret. */
  subPath: string | undefined
  /** The query, without its question mark. */
  search: string
}

export function parseLinkUrl(url: string): LinkUrl {
  const [, secret = '', subPath, search = ''] = /^\/link\/([^/?]*)(\/[^?]*)?(?:\?(.*))?$/s.exec(url) ?? []
  return { secret, subPath, search }
}

/** Splits and decodes a path. Undefined if it has invalid encoding, an encoded slash, `.` or `..`. */
export function namesIn(path: string): string[] | undefined {
  try {
    const names = path
      .split('/')
      .filter((name) => name !== '')
      .map(percentDecoded)
    return names.some((name) => name.includes('/') || name === '.' || name === '..') ? undefined : names
  } catch {
    return undefined
  }
}

export function redirectTo(location: string, more: Reply['headers'] = {}): Reply {
  return { status: 303, headers: { ...common, ...more, location } }
}
