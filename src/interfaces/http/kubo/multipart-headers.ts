// Parses the headers of a multipart request and of its parts. Pure. Throws REQUEST_INVALID.
import { invalid } from '../foreign-call.ts'

export type Headers = Record<string, string[] | undefined>

const boundaryMax = 200

/** Matches `; name="quoted"` or `; name=bare`. It is sticky, so `matchAll` stops at the first other text. */
const parameter = /;\s*([\w-]+)=(?:"((?:[^"\\]|\\.)*)"|([^;"\s]*))\s*/gy
/** A backslash before a special character, as in `\"`. Other backslashes are kept, as in `C:\photos`. */
const escapedCharacter = /\\([()<>@,;:\\"/[\]?=])/g

/** The text that separates the parts, from the request's Content-Type. */
export function boundaryOf(contentType: string | undefined): string {
  const boundary = /^multipart\//i.test(contentType ?? '') ? parametersOf(contentType!).get('boundary') : undefined
  if (!boundary || boundary.length > boundaryMax) throw invalid('the files must be sent as multipart/form-data')
  return boundary
}

export function describePart(headers: Headers): { type: string; name: string; filename: string } {
  const [disposition] = headers['content-disposition'] ?? []
  if (disposition === undefined) throw invalid('a part of the request has no Content-Disposition')

  const { name = '', filename = '' } = Object.fromEntries(parametersOf(disposition))
  const [contentType = ''] = headers['content-type'] ?? []
  const [type = ''] = contentType.split(';')
  return { type: type.trim().toLowerCase(), name, filename }
}

/** The parameters of a header such as `form-data; name="file"`. */
function parametersOf(header: string): Map<string, string> {
  const text = header.replace(/^[^;]*/, '')

  const parameters = new Map<string, string>()
  let parsedLength = 0
  for (const [whole, name = '', quoted, bare = ''] of text.matchAll(parameter)) {
    const unescaped = quoted?.replace(escapedCharacter, '$1')
    parameters.set(name.toLowerCase(), unescaped ?? bare)
    parsedLength += whole.length
  }

  if (!/^;?\s*$/.test(text.slice(parsedLength))) throw invalid('a multipart header has malformed parameters')
  return parameters
}
