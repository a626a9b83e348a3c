// Reads an `/ipfs/` or `/ipns/` path as a gateway does, because a complaint quotes it from a URL. Pure.
import { percentDecoded } from '../../../base/name-bytes.ts'
import { unquote } from '../../../core/input/text.ts'

const urlStart = /^(?:(?:dweb:)?\/(ip[fn]s)\/|(ip[fn]s):\/\/)/

/** The REF that such a path means. Any other text stays as it is. */
export function refOfUrlPath(given: string): string {
  const text = unquote(given)
  const [start, inPath, inScheme] = urlStart.exec(text) ?? []
  if (start === undefined) return given

  const [path = ''] = text.slice(start.length).split(/[?#]/, 1)
  // A stray percent sign stays, because browsers show some URLs already decoded.
  const [root = '', ...segments] = path.replace(/(%[\da-f]{2})+/gi, percentDecoded).split('/')

  const names: string[] = []
  for (const segment of segments) {
    if (segment === '..') names.pop()
    else if (segment !== '.' && segment !== '') names.push(segment)
  }
  return ['', inPath ?? inScheme, root, ...names].join('/')
}
