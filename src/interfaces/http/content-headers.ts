// Helpers for the headers of file responses: the name in Content-Disposition, and If-None-Match. Pure.

/** The `filename` parameters of Content-Disposition, in ASCII and in UTF-8. */
export function filenameParameters(filename: string | undefined): string {
  if (filename === undefined) return ''
  const asciiName = filename.replace(/[^\x20-\x7e]|["\\]/gu, '_')
  // RFC 8187 also forbids these four characters, which `encodeURIComponent` leaves.
  const encoded = encodeURIComponent(filename.toWellFormed()).replace(
    /['()*]/g,
    (character) => `%${character.charCodeAt(0).toString(16)}`,
  )
  return `; filename="${asciiName}"; filename*=UTF-8''${encoded}`
}

/** Whether `If-None-Match` matches the ETag, by weak comparison. */
export function matchesIfNoneMatch(header: string | undefined, etag: string): boolean {
  if (header === undefined) return false
  const withoutWeakPrefix = (tag: string) => tag.trim().replace(/^W\//, '')
  return header.trim() === '*' || header.split(',').some((tag) => withoutWeakPrefix(tag) === withoutWeakPrefix(etag))
}
