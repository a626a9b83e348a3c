// The S3 metadata of an object, stored in the opaque `extension` field of its folder entry. Any member can write that
// field, so an invalid value is ignored, and the object gets the defaults of a file that was not written through S3.
import { hash } from 'node:crypto'
import {
  bytes,
  count,
  encodedSize,
  exactBytes,
  flag,
  flat,
  maybe,
  message,
  row,
  type TypeOf,
  text,
  word,
} from '../../core/shapes.ts'
import type { ObjectInfo } from '../../peer/buckets/objects.ts'
import { algorithms, base64, type Checksum } from './checksums.ts'
import { S3Error } from './errors.ts'
import { s3Limits } from './limits.ts'
import { isHeaderName, isHeaderValue } from './request.ts'

const { extensionBytesMax: bytesMax, partsMax } = s3Limits
const refuse = (what: string): Error => new S3Error('InternalError', `stored S3 attributes have ${what}`)

export const headersShape = flat('headers', { name: text('name', bytesMax), value: text('value', bytesMax) }, bytesMax)
export const checksumShape = row('checksum', { algorithm: word('algorithm', algorithms), digest: bytes('digest', 32) })

const attributeFields = {
  format: word('format', ['s3']),
  /** The MD5 of the content or, for a multipart upload, of the parts' MD5s. */
  md5: exactBytes('MD5', 16),
  headers: headersShape,
  checksum: maybe(checksumShape),
  multipart: maybe(
    row('multipart', {
      /** Lets any member recognize a repeated CompleteMultipartUpload. */
      uploadId: text('upload ID', 64),
      count: count('number of parts', partsMax),
      /** True if `checksum` was computed over the parts' checksums, and not over the content. */
      isComposite: flag,
      /**
       * The part sizes, run-length encoded. `digests` has the parts' checksums, concatenated. If the attributes are too
       * large, `digests` is dropped, and then `runs`.
       */
      runs: maybe(flat('part sizes', { sizeBytes: count('size'), count: count('run', partsMax) }, partsMax)),
      digests: maybe(bytes('part checksums', bytesMax)),
    }),
  ),
}
const attributesShape = row('attributes', attributeFields)
const storedAttributes = message(attributesShape, { bytesMax, refuse })

/** Only a conditional write adds this field. */
const callId = maybe(exactBytes('call ID', s3Limits.callIdBytes))
const withCallId = message(row('attributes', { ...attributeFields, callId }), { bytesMax, refuse })

export type Attributes = Omit<TypeOf<typeof attributesShape>, 'format'> & { callId?: Uint8Array | undefined }
export type StoredHeaders = Attributes['headers']

export function encodeAttributes(attributes: Attributes): Uint8Array {
  const value = { format: 's3', ...attributes } as const
  const { multipart, callId } = attributes
  if (callId) return withCallId.encode({ ...value, callId })
  if (!multipart?.runs || encodedSize(attributesShape, value) <= bytesMax) return storedAttributes.encode(value)

  // Too large. Try again without the parts' checksums, and if those are gone already, without the parts' sizes.
  if (multipart.digests) return encodeAttributes({ ...attributes, multipart: { ...multipart, digests: undefined } })
  return encodeAttributes({ ...attributes, multipart: { ...multipart, runs: undefined } })
}

export function attributesOf({
  extension,
  cid,
  mtimeMs,
}: Pick<ObjectInfo, 'extension' | 'cid' | 'mtimeMs'>): Attributes {
  try {
    const attributes = extension && withCallId.decode(extension)
    if (attributes?.headers.every(isValidHeader))
      return { ...attributes, headers: withTime(attributes.headers, mtimeMs) }
  } catch {
    // Ignore an extension that cannot be decoded, and use the defaults below.
  }

  // The MD5 is unknown, so derive a multipart-style ETag from the CID. Clients do not check those against an MD5.
  return {
    md5: hash('sha256', cid.bytes, 'buffer').subarray(0, 16),
    headers: [{ name: mtimeHeader, value: (mtimeMs / 1000).toFixed(3) }],
    checksum: undefined,
    multipart: { uploadId: '', count: 1, isComposite: false, runs: undefined, digests: undefined },
  }
}

function isValidHeader({ name, value }: StoredHeaders[number]): boolean {
  return isStoredHeader(name) && isHeaderValue(value)
}

/**
 * Updates the stored mtime header if the file's time has changed since the upload. Only a non-negative number of
 * seconds with up to 11 whole digits is updated, because potluck 0.2.0 did not apply other values to the file.
 */
function withTime(headers: StoredHeaders, mtimeMs: number): StoredHeaders {
  return headers.map((header) => {
    const isUpdatable = header.name === mtimeHeader && /^\d{1,11}(\.\d+)?$/.test(header.value)
    if (!isUpdatable || mtimeOf(headers) === mtimeMs) return header

    return { ...header, value: (mtimeMs / 1000).toFixed(3) }
  })
}

/** The object's ETag, including its quotes. */
export function etagOf({ md5, multipart }: Pick<Attributes, 'md5'> & Partial<Attributes>): string {
  const suffix = multipart ? `-${multipart.count}` : ''
  return `"${Buffer.from(md5).toString('hex')}${suffix}"`
}

export function checksumText({ checksum, multipart }: Attributes): string | undefined {
  if (!checksum) return undefined

  const suffix = multipart?.isComposite ? `-${multipart.count}` : ''
  return `${base64(checksum.digest)}${suffix}`
}

export const checksumType = ({ multipart }: Attributes): string =>
  multipart?.isComposite ? 'COMPOSITE' : 'FULL_OBJECT'

/** The elements that describe an object's checksum in XML. */
export function checksumFields(attributes: Attributes): Record<string, string | undefined> {
  const algorithm = attributes.checksum?.algorithm
  return algorithm ? { [`Checksum${algorithm}`]: checksumText(attributes), ChecksumType: checksumType(attributes) } : {}
}

export interface ObjectPart {
  offset: number
  length: number
  checksum: Checksum | undefined
}

/** The parts of an object. Undefined if their sizes were not stored, or do not add up to `sizeBytes`. */
export function partsOf({ multipart, checksum }: Attributes, sizeBytes: number): ObjectPart[] | undefined {
  const checksumAt = (index: number): Checksum | undefined => checksum && partChecksum(checksum, multipart, index)
  if (!multipart || multipart.count === 1) return [{ offset: 0, length: sizeBytes, checksum: checksumAt(0) }]

  // Each run stands for `count` successive parts of the same size.
  const { runs } = multipart
  if (!runs) return undefined
  const countInRuns = runs.reduce((sum, run) => sum + run.count, 0)
  if (countInRuns !== multipart.count) return undefined

  const parts: ObjectPart[] = []
  let offset = 0
  for (const { sizeBytes: length, count } of runs) {
    for (let index = 0; index < count; index++) {
      parts.push({ offset, length, checksum: checksumAt(parts.length) })
      offset += length
    }
  }

  return offset === sizeBytes ? parts : undefined
}

function partChecksum(whole: Checksum, multipart: Attributes['multipart'], index: number): Checksum | undefined {
  if (!multipart) return whole
  const width = whole.digest.byteLength
  return multipart.digests && { ...whole, digest: multipart.digests.subarray(index * width, (index + 1) * width) }
}

const mtimeHeader = 'x-amz-meta-mtime'
const userPrefix = 'x-amz-meta-'
/** The bytes that are allowed for encoding the lengths of a header's name and value. */
const headerOverheadBytes = 6
export const standardHeaders = [
  'cache-control',
  'content-disposition',
  'content-encoding',
  'content-language',
  'content-type',
  'expires',
]

const isStoredHeader = (name: string): boolean =>
  standardHeaders.includes(name) || (name.startsWith(userPrefix) && isHeaderName(name))

/** Selects the request headers that are stored with the object. Throws MetadataTooLarge. */
export function headersToStore(headers: ReadonlyMap<string, string>): StoredHeaders {
  const storedHeaders: { name: string; value: string }[] = []
  let userBytes = 0
  let encodedBytes = 0

  for (const [name, sent] of headers) {
    if (!isStoredHeader(name)) continue
    const value = name === 'content-encoding' ? withoutChunking(sent) : sent
    if (name === 'content-encoding' && value === '') continue

    storedHeaders.push({ name, value })

    if (name.startsWith(userPrefix)) userBytes += name.length - userPrefix.length + value.length
    encodedBytes += name.length + Buffer.byteLength(value) + headerOverheadBytes
  }

  if (userBytes > s3Limits.userMetadataBytesMax || encodedBytes > s3Limits.headerBytesMax)
    throw new S3Error(
      'MetadataTooLarge',
      'an object can have at most 2 KiB of metadata, and 3.5 KiB with its other headers',
    )
  return storedHeaders
}

function withoutChunking(encodings: string): string {
  return encodings
    .split(',')
    .filter((encoding) => encoding.trim() !== 'aws-chunked')
    .join(',')
    .trim()
}

/** The modification time in milliseconds, from the header in which rclone and s3fs send it as seconds since 1970. */
export function mtimeOf(headers: StoredHeaders): number | undefined {
  const value = headers.find(({ name }) => name === mtimeHeader)?.value ?? ''
  const [, seconds, fraction = ''] = /^(-?\d{1,12})(?:\.(\d+))?$/.exec(value) ?? []
  if (seconds === undefined) return undefined

  // Join the digits as text, which avoids rounding errors.
  const milliseconds = fraction.padEnd(3, '0').slice(0, 3)
  return Number(seconds + milliseconds)
}
