// What a request asks for: which content, by which path, and in which form. Pure. The path comes as it was sent, and each name
// in it is decoded once and by itself, so that nothing encoded in a name becomes a part of the path.
// Format: https://specs.ipfs.tech/http-gateways/path-gateway/
import { NodeError } from '../../peer/home/errors.ts'

export type Kind = 'ipfs' | 'ipns' | 'name'
export type Format = keyof typeof mediaTypes

/** A host that stands for one content. */
export interface Origin {
  /** `/ipfs/CID` */
  path: string
  /** `localhost:8101`, where all contents have paths; undefined for a site with a DNS name of its own. */
  site: string | undefined
}

export interface Asked {
  kind: Kind
  /** What comes after `/ipfs/`: the CID or name and the names below it. */
  names: string[]
  /** As it was sent, without the query; with what the host says of it. */
  path: string
  query: URLSearchParams
  /** What a reader's copy shall be called. */
  filename: string | undefined
  /** The host that it was asked at, if that is an origin of its own for the content. */
  origin: Origin | undefined
  /** Undefined: the content as a browser shows it. */
  format: Format | undefined
  /** Whether it may come in another format too: many programs say that they like JSON, whatever they read. */
  isLenient: boolean
  /** Parameters of the media type that was asked for. */
  parameters: Map<string, string>
  /** Whether it is a person who looks. */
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

/** Throws REQUEST_INVALID; undefined for what is no path of content. */
export function askedOf(url: string, accept = '', origin?: Origin): Asked | undefined {
  const [below = '', ...search] = url.split('?')
  const path = `${origin?.path ?? ''}${below}`
  const [, kind, rest] = /^\/(ipfs|ipns|name)\/(.+)$/s.exec(path) ?? []
  if (kind === undefined || rest === undefined) return undefined
  const query = new URLSearchParams(search.join('?'))
  const names = rest.split('/').map(decodedName)
  const format = formatOf(query.get('format'), accept)
  const forPeople = format.format === undefined && /\btext\/html\b/i.test(accept)
  return { kind: kind as Kind, names, path, query, filename: filenameIn(query), origin, forPeople, ...format }
}

function decodedName(name: string): string {
  const decoded = decodedOnce(name)
  if (decoded === undefined)
    throw new NodeError('REQUEST_INVALID', `'${name.slice(0, 80)}' in the path is not encoded as URLs are`)
  if (decoded.includes('/') || decoded.includes('\0'))
    throw new NodeError('REQUEST_INVALID', 'no name in a path has a slash or a zero in it')
  return decoded
}

/** Pages of gateways encode this name twice, ours too. */
function filenameIn(query: URLSearchParams): string | undefined {
  const name = query.get('filename') ?? undefined
  return name === undefined ? undefined : (decodedOnce(name) ?? name)
}

export function decodedOnce(text: string): string | undefined {
  try {
    return decodeURIComponent(text)
  } catch {
    return undefined
  }
}

const noFormat = { format: undefined, isLenient: false, parameters: new Map<string, string>() }

/** The query goes before the header. */
function formatOf(wanted: string | null, accept: string): Pick<Asked, 'format' | 'isLenient' | 'parameters'> {
  if (wanted === null && !/application\//i.test(accept)) return noFormat
  const accepted = accept.split(',').map((range) => range.split(';').map((part) => part.trim()))
  const isFormat = (type: string | undefined, format: Format) => type?.toLowerCase() === mediaTypes[format]
  const found = accepted.find(([type]) => formats.some((format) => isFormat(type, format)))
  const named = wanted === null ? formats.find((format) => isFormat(found?.[0], format)) : formatNamed(wanted)
  const typed = accepted.find(([type]) => named !== undefined && isFormat(type, named)) ?? []
  const parameters = typed.slice(1).map((part) => part.split('=', 2).map((text) => text.trim().toLowerCase()))
  return {
    format: named,
    isLenient: wanted === null && (named === 'json' || named === 'cbor'),
    parameters: new Map(parameters.map(([name = '', value = '']) => [name, value])),
  }
}

function formatNamed(wanted: string): Format {
  const format = formats.find((one) => one === wanted)
  if (format) return format
  throw new NodeError('REQUEST_INVALID', `there is no format '${wanted.slice(0, 40)}'; it can be ${formats.join(', ')}`)
}
