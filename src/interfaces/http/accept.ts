// Reads the headers Accept and Accept-Encoding. A wildcard names nothing here, since nearly every client sends one.
// Pure.
import Negotiator from 'negotiator'

type Header = string | string[] | undefined

/** The media types in an Accept header, in lower case, the preferred ones first. `q=0` refuses a type. */
export function acceptedTypes(accept: Header): string[] {
  return new Negotiator({ headers: { accept: String(accept ?? '').toLowerCase() } }).mediaTypes()
}

export function accepts(accept: Header, type: string): boolean {
  return acceptedTypes(accept).includes(type)
}

export function acceptsGzip(headers: Record<string, Header>): boolean {
  return new Negotiator({ headers }).encodings().includes('gzip')
}
