// The entries of an `add` request: paths, types, modes and times, as Kubo reads them from the parts of the multipart
// body.
import { isUtf8 } from 'node:buffer'
import { limits } from '../../../core/limits.ts'
import { rpcLimits } from '../../../peer/kubo/limits.ts'
import type { Uploaded } from '../../../peer/kubo/writes.ts'
import { invalid, readAll } from '../foreign-call.ts'
import { freedAfterUse, type Part } from './multipart.ts'

type Attributes = Uploaded['attributes']

export interface AttributeRules {
  /** The mode and time from the request's options. They apply to every entry, and override the entry's own. */
  fixed: Attributes
  preservesMode: boolean
  preservesMtime: boolean
}

export async function entryOf({ type, name, filename, content }: Part, rules: AttributeRules): Promise<Uploaded> {
  const common = { path: segmentsOfFileName(filename), attributes: attributesIn(name, rules) }
  if (type === 'application/x-directory' || type === 'multipart/form-data') return { ...common, type: 'directory' }
  if (type !== 'application/symlink') return { ...common, type: 'file', content: freedAfterUse(content) }
  return { ...common, type: 'symlink', target: await readAll(content, rpcLimits.pathBytesMax, 'the target of a link') }
}

/** Splits a part's file name into a path, URL-decoding it if that is possible. `..` never leads above the upload. */
export function segmentsOfFileName(filename: string): string[] {
  const bytes = Buffer.from(urlDecoded(filename), 'latin1')
  if (!isUtf8(bytes)) throw invalid('the name of a file is not valid UTF-8')

  return segmentsOfPath(bytes.toString())
}

/** The names in a path, without empty ones, `.` and `..`. */
export function segmentsOfPath(text: string): string[] {
  const path: string[] = []
  for (const name of text.split('/')) {
    if (name === '..') path.pop()
    else if (name !== '' && name !== '.') path.push(name)
  }

  if (Buffer.byteLength(text) > rpcLimits.pathBytesMax || path.length > limits.pathDepthMax)
    throw invalid(`a path can have at most ${rpcLimits.pathBytesMax} bytes and ${limits.pathDepthMax} levels`)
  return path
}

/** Decodes into one character per byte. Text with an invalid escape is returned unchanged. */
function urlDecoded(text: string): string {
  const hasInvalidEscape = /%(?![\da-f]{2})/i.test(text)
  if (hasInvalidEscape) return text

  return text.replace(/\+|%../g, (code) => {
    if (code === '+') return ' '
    return String.fromCharCode(Number.parseInt(code.slice(1), 16))
  })
}

/** A part's name carries its mode and time as a query, such as `file?mode=644&mtime=1700000000`. */
function attributesIn(name: string, { fixed, preservesMode, preservesMtime }: AttributeRules): Attributes {
  const [, query] = name.split(/\?(.*)/s)
  if (query === undefined) return fixed

  const parameters = new URLSearchParams(query)
  const field = (key: string, form: RegExp): string => {
    const text = parameters.get(key) ?? '0'
    if (!form.test(text)) throw invalid(`the ${key} of a file is malformed`)
    return text
  }

  const entryAttributes: Attributes = { mode: undefined, mtimeNs: undefined }
  if (preservesMode) entryAttributes.mode = permissionsOf(Number.parseInt(field('mode', /^[0-7]{1,12}$/), 8))
  if (preservesMtime) {
    const seconds = BigInt(field('mtime', /^-?\d{1,18}$/))
    const nanoseconds = BigInt(field('mtime-nsecs', /^\d{1,9}$/))
    entryAttributes.mtimeNs = seconds * 1_000_000_000n + nanoseconds
  }

  return { mode: fixed.mode ?? entryAttributes.mode, mtimeNs: fixed.mtimeNs ?? entryAttributes.mtimeNs }
}

/**
 * Converts a Go file mode to a UnixFS mode by moving the setuid, setgid and sticky bits to their POSIX positions.
 * Undefined if the result would be 0.
 */
export function permissionsOf(mode: number): number | undefined {
  const setuidAndSetgid = (mode & 0xc0_0000) >> 12
  const sticky = (mode & 0x10_0000) >> 11
  const permissions = setuidAndSetgid | sticky | (mode & 0o777)
  return permissions || undefined
}
