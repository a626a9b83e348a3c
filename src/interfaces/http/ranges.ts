// Parses byte ranges from the Range header and from `entity-bytes` of a CAR request. If a header has several ranges,
// only the first is served, as HTTP allows. Pure.
import { NodeError } from '../../peer/home/errors.ts'

export interface Bytes {
  offset: number
  length: number
}

/** Returns undefined (send everything) for a missing or malformed header, and `none` for an unsatisfiable range. */
export function rangeOf(header: string | undefined, sizeBytes: number): Bytes | 'none' | undefined {
  // The first range is `FROM-TO`, `FROM-` or `-LENGTH`. Any further ones are ignored.
  const [, from = '', to = ''] = /^bytes=\s*(\d{0,30})-(\d{0,30})\s*(,[\d\s,-]*)?$/.exec(header ?? '') ?? []
  if (from === '' && to === '') return undefined
  if (from === '') return suffix(Number(to), sizeBytes)

  const first = Number(from)
  const askedLast = to === '' ? Number.POSITIVE_INFINITY : Number(to)
  if (askedLast < first) return undefined
  if (first >= sizeBytes) return 'none'

  const last = Math.min(askedLast, sizeBytes - 1)
  return { offset: first, length: last - first + 1 }
}

function suffix(length: number, sizeBytes: number): Bytes | 'none' {
  const given = Math.min(length, sizeBytes)
  return given > 0 ? { offset: sizeBytes - given, length: given } : 'none'
}

/**
 * Parses the inclusive range `from:to`. A negative offset counts from the end of the file, and `*` is its last byte.
 * Throws REQUEST_INVALID.
 */
export function entityBytes(text: string, sizeBytes: number): Bytes {
  const [, from, to] = /^(-?\d{1,15}):(-?\d{1,15}|\*)$/.exec(text) ?? []
  if (from === undefined || to === undefined)
    throw new NodeError(
      'REQUEST_INVALID',
      `entity-bytes must look like 0:1023, 1024:* or -512:*, and not '${text.slice(0, 40)}'`,
    )

  const position = (number: number) => Math.max(0, number < 0 ? sizeBytes + number : number)
  const offset = position(Number(from))
  const last = to === '*' ? sizeBytes - 1 : position(Number(to))
  if (last < offset && sizeBytes > 0 && to !== '*')
    throw new NodeError('REQUEST_INVALID', `entity-bytes ends before it begins: '${text}'`)

  return { offset, length: Math.max(0, last - offset + 1) }
}
