// Headers of answers with content: its file name, and whether the reader has it already. Pure.

/** How a header names a file. */
export function called(filename: string | undefined): string {
  if (filename === undefined) return ''
  const plain = filename.replace(/[^\x20-\x7e]|["\\]/gu, '_')
  const encoded = encodeURIComponent(filename.toWellFormed()).replace(
    /['()*]/g,
    (character) => `%${character.charCodeAt(0).toString(16)}`,
  )
  return `; filename="${plain}"; filename*=UTF-8''${encoded}`
}

/** Whether `If-None-Match` names what would be sent. */
export function isKnown(header: string | undefined, etag: string): boolean {
  if (header === undefined) return false
  const strong = (tag: string) => tag.trim().replace(/^W\//, '')
  return header.trim() === '*' || header.split(',').some((tag) => strong(tag) === strong(etag))
}
