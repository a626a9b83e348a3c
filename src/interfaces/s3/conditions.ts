// Conditional requests and byte ranges. The conditions of a write become a check that the bucket runs at the moment of
// the commit.

import type { ObjectInfo } from '../../peer/buckets/objects.ts'
import { type Bytes, rangeOf } from '../http/ranges.ts'
import { attributesOf, etagOf } from './attributes.ts'
import { noSuchKey, S3Error } from './errors.ts'

type Headers = ReadonlyMap<string, string>

export const preconditionFailed = (): S3Error => new S3Error('PreconditionFailed', 'a precondition does not hold')

/** Whether a comma-separated list has this ETag or `*`. As in S3, the quotes may be omitted. */
export function matchesEtag(list: string, etag: string): boolean {
  const accepted = ['*', etag, etag.slice(1, -1)]
  return list.split(',').some((tag) => accepted.includes(tag.trim()))
}

/** Rounds a time in milliseconds down to a whole second, the resolution of HTTP dates. */
export const wholeSeconds = (atMs: number): number => Math.floor(atMs / 1000) * 1000

/**
 * Evaluates the conditional headers, whose names begin with `prefix`. Returns false if the client's copy is current,
 * and throws if If-Match or If-Unmodified-Since fails. Follows the order of RFC 9110, section 13.2.2, and ignores
 * invalid dates as the RFC requires.
 */
export function isModified(headers: Headers, prefix: string, etag: string, writtenMs: number): boolean {
  const match = headers.get(`${prefix}if-match`)
  const noneMatch = headers.get(`${prefix}if-none-match`)
  const modifiedMs = wholeSeconds(writtenMs)
  // NaN if the header is missing or invalid, so that every comparison with it is false.
  const dateMs = (name: string): number => Date.parse(headers.get(prefix + name) ?? '')

  if (match !== undefined) {
    if (!matchesEtag(match, etag)) throw preconditionFailed()
  } else if (dateMs('if-unmodified-since') < modifiedMs) {
    throw preconditionFailed()
  }

  if (noneMatch !== undefined) return !matchesEtag(noneMatch.replaceAll('W/', ''), etag)
  const isCurrent = dateMs('if-modified-since') >= modifiedMs
  return !isCurrent
}

export type WriteCheck = (current: ObjectInfo | undefined) => void

/** Returns a check that throws unless If-Match and If-None-Match hold. Undefined if the request has neither. */
export function writeCheck(headers: Headers): WriteCheck | undefined {
  const match = headers.get('if-match')
  const noneMatch = headers.get('if-none-match')
  if (match === undefined && noneMatch === undefined) return undefined

  return (current) => {
    if (!current && match !== undefined) throw noSuchKey()
    if (!current) return

    const etag = etagOf(attributesOf(current))
    if (match !== undefined && !matchesEtag(match, etag)) throw preconditionFailed()
    if (noneMatch !== undefined && matchesEtag(noneMatch, etag)) throw preconditionFailed()
  }
}

/** Parses a Range header. Returns undefined if the whole object is to be sent. Throws InvalidRange. */
export function requestedRange(header: string | undefined, sizeBytes: number): Bytes | undefined {
  const range = rangeOf(header, sizeBytes)
  if (range === 'none') throw invalidRange(sizeBytes)
  return range
}

/** The range of an UploadPartCopy, which must lie within the source. */
export function copiedRange(header: string | undefined, sizeBytes: number): Bytes {
  if (header === undefined) return { offset: 0, length: sizeBytes }

  const match = /^bytes=(\d+)-(\d+)$/.exec(header)
  const first = Number(match?.[1])
  const last = Number(match?.[2])
  if (!match || first > last) throw new S3Error('InvalidArgument', 'x-amz-copy-source-range must be bytes=FIRST-LAST')
  if (last >= sizeBytes) throw invalidRange(sizeBytes)

  return { offset: first, length: last - first + 1 }
}

const invalidRange = (sizeBytes: number): S3Error =>
  new S3Error('InvalidRange', `the range is outside the ${sizeBytes} bytes of the object`, {
    'content-range': `bytes */${sizeBytes}`,
  })
