// Maps the keys of objects to paths in a folder, and back. Nearly every key is its own path. A segment that cannot be a
// file's name is escaped, so that every key is stored faithfully and none leads out of the folder. Pure; the mapping is
// part of the stored format.
import { isLongName, isName } from '../map/names.ts'

/** The prefix of a name that holds an escaped segment, or the last part of one. */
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
    const looksEscaped = segment.startsWith(mark) || segment.startsWith(longMark)
    return fits && !looksEscaped ? [segment] : escapeSegment(segment)
  })
}

/** The names that store a segment: one for each part of at most `partBytes`. */
function escapeSegment(segment: string): string[] {
  const leadingParts: string[] = []
  let part = ''
  for (const character of segment.replaceAll('%', '%25').replaceAll('\0', '%00')) {
    if (Buffer.byteLength(part + character) > partBytes) {
      leadingParts.push(longMark + part)
      part = ''
    }
    part += character
  }
  return [...leadingParts, mark + part]
}

function unescapeSegment(escaped: string): string {
  return escaped.replace(/%(00|25)/g, (_, code) => (code === '00' ? '\0' : '%'))
}

/** The inverse of `pathOfKey`. Undefined for a path that no key maps to. */
export function keyOfPath(names: readonly string[]): string | undefined {
  const path = names.join('/')
  if (!path.includes('=s3')) return path

  const segments: string[] = []
  let leadingParts = ''
  for (const name of names) {
    if (name.startsWith(longMark)) {
      leadingParts += name.slice(longMark.length)
      continue
    }

    const segment = name.startsWith(mark) ? unescapeSegment(leadingParts + name.slice(mark.length)) : name
    segments.push(segment)
    leadingParts = ''
  }

  // Only the path that the key maps back to counts.
  const key = segments.join('/')
  return key !== '' && pathOfKey(key, names).join('/') === path ? key : undefined
}
