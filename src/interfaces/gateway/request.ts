// Parses a gateway request into a content path and a response format. The path is split first and each segment is then
// decoded once, so an encoded slash can never act as a separator. Pure.
// Format: https://specs.ipfs.tech/http-gateways/path-gateway/
import { parse as parseMediaType } from 'content-type'
import { percentDecoded } from '../../base/name-bytes.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { acceptedTypes, accepts } from '../http/accept.ts'

export type Kind = 'ipfs' | 'ipns' | 'name'
export type Format = keyof typeof mediaTypes

/** A host name that serves a single root: a subdomain such as `CID.ipfs.localhost`, or a DNSLink site. */
export interface Origin {
  /** The content path that the host name stands for: `/ipfs/CID` or `/ipns/NAME`. */
  path: string
  /** The host of the path gateway, such as `localhost:8101`; undefined for a DNSLink site. */
  site: string | undefined
}

export interface ContentRequest {
  kind: Kind
  /** What comes after `/ipfs/`: the CID or name and the names below it. */
  names: string[]
  /** The undecoded path without the query, prefixed with `origin.path` if there is an origin. */
  path: string
  query: URLSearchParams
  /** The file name for a download, from `?filename=`. */
  filename: string | undefined
  /** Set if the requested host name itself identifies the content. */
  origin: Origin | undefined
  /** Undefined for the default response: the file itself, or an HTML page. */
  format: Format | undefined
  /**
   * Whether the reply may use a format other than `format`. True if JSON or CBOR was named only in the Accept header,
   * because many clients send `Accept: application/json` with every request.
   */
  isLenient: boolean
  /** Parameters of the media type that was asked for. */
  parameters: Map<string, string>
  /** Whether the client accepts HTML and named no format, as a browser does. */
  forPeople: boolean
}

export const mediaTypes = {
  raw: 'application/vnd.ipld.raw',
  car: 'application/vnd.ipld.car',
  tar: 'application/x-tar',
  zip: 'application/zip',
  json: 'application/json',
  cbor: 'application/cbor',
  'dag-json': 'application/vnd.ipld.dag-json',
  'dag-cbor': 'application/vnd.ipld.dag-cbor',
  'ipns-record': 'application/vnd.ipfs.ipns-record',
} as const

const formats = Object.keys(mediaTypes) as Format[]

/** Undefined unless the path is below `/ipfs/`, `/ipns/` or `/name/`. Throws REQUEST_INVALID. */
export function parseContentRequest(url: string, accept = '', origin?: Origin): ContentRequest | undefined {
  const [below = '', ...search] = url.split('?')
  const path = `${origin?.path ?? ''}${below}`
  const [, kind, rest] = /^\/(ipfs|ipns|name)\/(.+)$/s.exec(path) ?? []
  if (kind === undefined || rest === undefined) return undefined

  const query = new URLSearchParams(search.join('?'))
  const names = rest.split('/').map(decodedName)
  const format = formatOf(wantedFormat(query, origin), accept)
  const forPeople = format.format === undefined && accepts(accept, 'text/html')

  return { kind: kind as Kind, names, path, query, filename: filenameIn(query), origin, forPeople, ...format }
}

/** The path that the client has requested, for a URL in a header. */
export function urlPathOf({ path, origin }: Pick<ContentRequest, 'path' | 'origin'>): string {
  // Collapse leading slashes, because a browser would read `//x` and `/\x` as the host `x`.
  return path.slice(origin?.path.length ?? 0).replace(/^[/\\]+/, '/')
}

function decodedName(name: string): string {
  const decoded = decodedOnce(name)
  if (decoded === undefined)
    throw new NodeError('REQUEST_INVALID', `'${name.slice(0, 80)}' in the path is not correctly percent-encoded`)
  if (decoded.includes('/') || decoded.includes('\0'))
    throw new NodeError('REQUEST_INVALID', 'a name in a path cannot contain a slash or a NUL character')
  return decoded
}

/** Decodes a second time, because directory listings of IPFS gateways, including ours, encode the name twice. */
function filenameIn(query: URLSearchParams): string | undefined {
  const name = query.get('filename') ?? undefined
  return name === undefined ? undefined : (decodedOnce(name) ?? name)
}

export function decodedOnce(text: string): string | undefined {
  try {
    return percentDecoded(text)
  } catch {
    return undefined
  }
}

const noFormat = { format: undefined, isLenient: false, parameters: new Map<string, string>() }

/** A site may have its own use for the parameter, as in `photo.jpg?format=webp`. */
function wantedFormat(query: URLSearchParams, origin: Origin | undefined): string | null {
  const wanted = query.get('format')
  return origin && !formats.some((known) => known === wanted) ? null : wanted
}

/** `?format=` takes precedence over the Accept header. */
function formatOf(wanted: string | null, accept: string): Pick<ContentRequest, 'format' | 'isLenient' | 'parameters'> {
  if (wanted === null) return formatInAccept(accept)

  // The parameters, such as a CAR's version, can still come from the Accept header.
  const format = formatNamed(wanted)
  return { format, isLenient: false, parameters: parametersOf(format, accept) }
}

/** The format of `mediaTypes` that the Accept header prefers, if any. */
function formatInAccept(accept: string): Pick<ContentRequest, 'format' | 'isLenient' | 'parameters'> {
  const [format] = acceptedTypes(accept).flatMap((type) => formats.filter((known) => mediaTypes[known] === type))
  if (!format) return noFormat

  return { format, isLenient: format === 'json' || format === 'cbor', parameters: parametersOf(format, accept) }
}

/** The parameters with which the Accept header first lists the format. */
function parametersOf(format: Format, accept: string): Map<string, string> {
  const ranges = accept
    .toLowerCase()
    .split(',')
    .map((range) => parseMediaType(range))
  const range = ranges.find(({ type }) => type === mediaTypes[format])
  return new Map(Object.entries(range?.parameters ?? {}))
}

function formatNamed(wanted: string): Format {
  const format = formats.find((known) => known === wanted)
  if (format) return format
  throw new NodeError('REQUEST_INVALID', `there is no format '${wanted.slice(0, 40)}'; it can be ${formats.join(', ')}`)
}
