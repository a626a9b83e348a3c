// Parses byte ranges from the Range header and from `entity-bytes` of a CAR request. If a header has several ranges,
// only the first satisfiable one is served, as HTTP allows. Pure.
import { parse as parseRange } from 'range-parser'
import { NodeError } from '../../peer/home/errors.ts'

export interface Bytes {
  offset: number
  length: number
}

/** The bit in the library's result code for a range that is not well-formed. */
const malformedFlag = 1

/** Returns undefined (send everything) for a missing or malformed header, and `none` for an unsatisfiable range. */
export function rangeOf(header: string | undefined, sizeBytes: number): Bytes | 'none' | undefined {
  if (header === undefined) return undefined

  const { code, type, ranges } = parseRange(sizeBytes, header)
  if (type !== 'bytes' || code & malformedFlag) return undefined

  const [first] = ranges
  return first ? { offset: first.start, length: first.end - first.start + 1 } : 'none'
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
