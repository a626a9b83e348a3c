// Maps the keys of objects to paths in a folder, and back. Nearly every key is its own path. A segment that cannot be a file's name is
// escaped, so that every key is stored faithfully and none leads out of the folder. Pure; the mapping is part of the stored format.
import { isLongName, isName } from '../map/names.ts'

const mark = '=s3='
/** The prefix of a directory name that holds a leading part of a long segment. */
const longMark = '=s3+'
const partBytes = 240
/** The last name in the path of a key that ends in a slash. */
export const markerName: string = mark

/** `unescaped`: long segments that the folder already stores verbatim; see key-place.ts. */
export function pathOfKey(key: string, unescaped: readonly string[] = []): string[] {
  return key.split('/').flatMap((segment) => {
    const fits = isName(segment) && (!isLongName(segment) || unescaped.includes(segment))
    if (fits && !segment.startsWith(mark) && !segment.startsWith(longMark)) return [segment]

    const parts = ['']
    for (const character of segment.replaceAll('%', '%25').replaceAll('\0', '%00')) {
      if (Buffer.byteLength(parts.at(-1) + character) > partBytes) parts.push('')
      parts[parts.length - 1] += character
    }
    return parts.map((part, at) => (at < parts.length - 1 ? longMark : mark) + part)
  })
}

function unescapeSegment(escaped: string): string {
  return escaped.replace(/%(00|25)/g, (_, code) => (code === '00' ? '\0' : '%'))
}

/** The inverse of `pathOfKey`. Undefined for a path that no key maps to. */
export function keyOfPath(names: readonly string[]): string | undefined {
  const path = names.join('/')
  if (!path.includes('=s3')) return path

  const segments: string[] = []
  let begun = ''
  for (const name of names) {
    if (name.startsWith(longMark)) {
      begun += name.slice(longMark.length)
      continue
    }

    const segment = name.startsWith(mark) ? unescapeSegment(begun + name.slice(mark.length)) : name
    segments.push(segment)
    begun = ''
  }

  const key = segments.join('/')
  return key !== '' && pathOfKey(key, names).join('/') === path ? key : undefined
}
