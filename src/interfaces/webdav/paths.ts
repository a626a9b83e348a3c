// Converts between URLs and paths. A path is a list of names, of which the first is the folder's. Pure.
import { limits } from '../../core/limits.ts'
import { Refusal } from './refusal.ts'

export type Path = readonly string[]

const absoluteUrl = /^https?:\/\/([^/?#]*)/i

/** Takes an absolute path or URL. Dot segments and encoded slashes are refused, never resolved. */
export function parsePath(url: string): Path {
  const [path = ''] = url.replace(absoluteUrl, '/').split('?', 1)
  if (!path.startsWith('/') || url.includes('#')) throw new Refusal(400, 'a URL must be absolute and have no fragment')

  const names = path.split('/').filter(Boolean).map(decodeName)
  if (names.length > limits.pathDepthMax) throw new Refusal(414, `a path has at most ${limits.pathDepthMax} levels`)
  return names
}

function decodeName(segment: string): string {
  let name: string
  try {
    // Escape non-ASCII bytes first. Some clients send raw UTF-8 in headers, which Node.js reads as Latin-1.
    name = decodeURIComponent(segment.replace(/[\x80-\xff]/g, (byte) => `%${byte.charCodeAt(0).toString(16)}`))
  } catch {
    throw new Refusal(400, 'a path must be percent-encoded UTF-8')
  }

  const isDotSegment = name === '.' || name === '..'
  if (isDotSegment || name.includes('/') || name.includes('\0'))
    throw new Refusal(400, "a name cannot be '.' or '..', or contain a slash or a NUL")
  return name
}

/**
 * True if `url` is an absolute path or has one of these hosts. The scheme and the ports 80 and 443 are ignored, because
 * a proxy may change them.
 */
export function isOnServer(url: string, hosts: readonly (string | undefined)[]): boolean {
  const host = absoluteUrl.exec(url)?.[1]
  if (host === undefined) return url.startsWith('/')

  return hosts.some((own) => own !== undefined && plainHost(own) === plainHost(host))
}

/** Drops the user information and the ports 80 and 443. */
function plainHost(host: string): string {
  return host.toLowerCase().replace(/^.*@|:(80|443)$/g, '')
}

/** Percent-encodes a path as a URL path, which is safe in XML and in headers. */
export function hrefOf(path: Path, isCollection: boolean): string {
  const href = path.map((name) => `/${encodeURIComponent(name.toWellFormed())}`).join('')
  return isCollection ? `${href}/` : href
}

/** True if `path` is `ancestor` or below it. */
export function isWithin(path: Path, ancestor: Path): boolean {
  return ancestor.length <= path.length && ancestor.every((name, level) => name === path[level])
}
