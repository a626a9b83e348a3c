// Parses the request line and headers. Paths are never normalized: `a//b` and `../x` are keys like any other.
import { S3Error } from './errors.ts'
import { s3Limits } from './limits.ts'

export interface S3Request {
  readonly method: string
  /** The URL path as it was sent, still percent-encoded. */
  readonly rawPath: string
  /** Empty if the request names no bucket. */
  readonly bucket: string
  /** Equals `bucket` in a virtual-hosted request, where the whole path is the key. */
  readonly hostBucket?: string | undefined
  readonly key: string
  readonly query: ReadonlyMap<string, string>
  /**
   * By lowercase name, with one character for each byte of the value. Includes the `x-amz-` parameters of a presigned
   * URL.
   */
  readonly headers: ReadonlyMap<string, string>
  /** Like `headers`, without the parameters of a presigned URL. */
  readonly sentHeaders: ReadonlyMap<string, string>
}

const signatureParameter = /^X-Amz-(Algorithm|Credential|Date|Expires|SignedHeaders|Signature)$/

export function parseRequest(
  method: string,
  url: string,
  rawHeaders: readonly string[],
  bucketOfHost?: (host: string) => string | undefined,
): S3Request {
  const [rawPath, rawQuery] = splitOnce(url, '?')
  if (!rawPath.startsWith('/') || /[^\x21-\x7e]/.test(url)) throw invalidUri()

  const sentHeaders = headerMapOf(rawHeaders)
  const query = parseQuery(rawQuery)
  const headers = withQueryHeaders(sentHeaders, query)

  const hostBucket = bucketOfHost?.(sentHeaders.get('host') ?? '')
  if (hostBucket !== undefined && !/^[\w-][\w.-]*$/.test(hostBucket))
    throw new S3Error('InvalidBucketName', 'the host does not begin with the name of a bucket')

  const objectPath = hostBucket === undefined ? rawPath.slice(1) : hostBucket + rawPath
  const { bucket, key } = parseObjectPath(objectPath)
  return { method, rawPath, hostBucket, bucket, key, query, headers, sentHeaders }
}

/** `rawHeaders` alternates between names and values. The values of a repeated header are joined with commas. */
function headerMapOf(rawHeaders: readonly string[]): Map<string, string> {
  const headers = new Map<string, string>()
  for (let index = 0; index < rawHeaders.length; index += 2) {
    const name = rawHeaders[index]!.toLowerCase()
    const value = rawHeaders[index + 1]!
    headers.set(name, headers.has(name) ? `${headers.get(name)},${value}` : value)
  }
  return headers
}

/** Adds the `x-amz-` headers that a presigned URL carries in its query. */
function withQueryHeaders(sentHeaders: S3Request['headers'], query: S3Request['query']): S3Request['headers'] {
  if (query.size === 0) return sentHeaders

  const headers = new Map(sentHeaders)
  for (const [parameter, value] of query) {
    if (!/^x-amz-/i.test(parameter) || signatureParameter.test(parameter)) continue

    const name = parameter.toLowerCase()
    if (!isHeaderName(name)) throw invalidUri()
    headers.set(name, headerValueOf(value))
  }
  return headers
}

/** Decodes and splits a percent-encoded `bucket/key`. */
export function parseObjectPath(path: string): { bucket: string; key: string } {
  const [bucket, key] = splitOnce(decode(path), '/')
  if (bucket === '' && path !== '') throw invalidUri()
  return { bucket, key: checkedKey(key) }
}

export function checkedKey(key: string): string {
  if (Buffer.byteLength(key) > s3Limits.keyBytesMax)
    throw new S3Error('KeyTooLongError', `an object key can have at most ${s3Limits.keyBytesMax} bytes`)
  return key
}

export function parseQuery(text: string): Map<string, string> {
  const query = new Map<string, string>()
  for (const pair of text.split('&')) {
    if (pair === '') continue

    const [name, value] = splitOnce(pair.replaceAll('+', ' '), '=').map(decode) as [string, string]
    if (query.has(name)) throw new S3Error('InvalidArgument', 'a query parameter is given twice')
    query.set(name, value)
  }
  return query
}

export function splitOnce(text: string, separator: string): [string, string] {
  const at = text.indexOf(separator)
  return at < 0 ? [text, ''] : [text.slice(0, at), text.slice(at + separator.length)]
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    throw invalidUri()
  }
}

/** Escapes everything except the unreserved characters of RFC 3986. */
export function encodeComponent(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`,
  )
}

export const encodePath = (text: string): string => encodeComponent(text).replaceAll('%2F', '/')

export const isHeaderName = (name: string): boolean => /^[-!#$%&'*+.^_`|~0-9a-z]+$/.test(name)
export const isHeaderValue = (value: string): boolean => !/[^\t\x20-\x7e\x80-\xff]/.test(value)

/** Encodes text as a header value, with one character per UTF-8 byte. Throws for control characters. */
export function headerValueOf(text: string): string {
  const value = Buffer.from(text).toString('latin1')
  if (!isHeaderValue(value)) throw new S3Error('InvalidArgument', 'a header cannot contain control characters')
  return value
}

/** Parses the value of the parameter `name`. Undefined if `text` is undefined. */
export function wholeNumber(text: string | undefined, name: string): number | undefined {
  if (text === undefined) return undefined
  if (!/^\d{1,15}$/.test(text)) throw new S3Error('InvalidArgument', `${name} must be a whole number`)
  return Number(text)
}

/** The value of a boolean header; false if it is absent. */
export function isSet(headers: ReadonlyMap<string, string>, name: string): boolean {
  const value = headers.get(name)?.toLowerCase() ?? 'false'
  if (value !== 'true' && value !== 'false') throw new S3Error('InvalidArgument', `${name} must be true or false`)
  return value === 'true'
}

/** The number of items that a client asks for, within the limit of a page. */
export function pageSize(values: ReadonlyMap<string, string>, name: string): number {
  return Math.min(wholeNumber(values.get(name), name) ?? s3Limits.pageItemsMax, s3Limits.pageItemsMax)
}

export function partNumberOf(text: string | undefined): number {
  const number = wholeNumber(text, 'the part number') ?? 0
  if (number < 1 || number > s3Limits.partsMax)
    throw new S3Error('InvalidArgument', `the part number must be between 1 and ${s3Limits.partsMax}`)
  return number
}

const invalidUri = (): S3Error => new S3Error('InvalidURI', 'the URI is not percent-encoded UTF-8')
