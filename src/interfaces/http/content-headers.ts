// Helpers for the headers of file responses: the name in Content-Disposition, and If-None-Match. Pure.
import { encodeExtended } from 'content-disposition'

/**
 * The `filename` parameters of Content-Disposition, in ASCII and in UTF-8. The library's `create` leaves out the quotes
 * around a plain name, which the conformance suite for IPFS gateways requires.
 */
export function filenameParameters(filename: string | undefined): string {
  if (filename === undefined) return ''
  const asciiName = filename.replace(/[^\x20-\x7e]|["\\]/gu, '_')
  return `; filename="${asciiName}"; filename*=${encodeExtended(filename.toWellFormed())}`
}

/** Whether `If-None-Match` matches the ETag, by weak comparison. */
export function matchesIfNoneMatch(header: string | undefined, etag: string): boolean {
  if (header === undefined) return false
  const withoutWeakPrefix = (tag: string) => tag.trim().replace(/^W\//, '')
  return header.trim() === '*' || header.split(',').some((tag) => withoutWeakPrefix(tag) === withoutWeakPrefix(etag))
}
