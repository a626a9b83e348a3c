// Operations that read one object or one of its versions. Content is streamed, and only the blocks of the requested
// range are fetched.

import mime from 'mime'
import type { ObjectInfo } from '../../peer/buckets/objects.ts'
import type { Bytes } from '../http/ranges.ts'
import { element } from '../http/xml.ts'
import { acceptPrivateAcl, privateAcl } from './acl.ts'
import {
  type Attributes,
  attributesOf,
  checksumFields,
  checksumText,
  checksumType,
  etagOf,
  type ObjectPart,
  partsOf,
  standardHeaders,
} from './attributes.ts'
import type { Reply, S3Call } from './call.ts'
import { base64, checksumFieldOf, checksumHeader } from './checksums.ts'
import { isModified, requestedRange } from './conditions.ts'
import { dateOf, fields, resultDocument } from './documents.ts'
import { notImplemented, S3Error } from './errors.ts'
import { expiryHeader } from './lifecycle.ts'
import { lockHeaders } from './locks.ts'
import { headerValueOf, pageSize, partNumberOf, type S3Request, wholeNumber } from './request.ts'
import { requireServed, whileServed } from './takedowns.ts'
import { requestedObject } from './versions.ts'

export async function getObject(call: S3Call): Promise<Reply> {
  const { request, served, signal } = call
  const [object, bucket] = await requestedObject(call)
  const { folder } = bucket
  const check = await requireServed(call, bucket, object)

  const attributes = attributesOf(object)
  const validators = { etag: etagOf(attributes), ...versionHeaders(object) }
  const contentHeaders = contentHeadersOf(request, attributes)
  // A Cache-Control value that the client stored or requested takes precedence.
  if (folder.isPrivate) contentHeaders['cache-control'] ??= 'no-store'
  if (!isModified(request.headers, '', validators.etag, object.writtenMs))
    return { status: 304, headers: { ...validators, 'cache-control': contentHeaders['cache-control'] } }

  const part = requestedPart(request, attributes, object.sizeBytes)
  const range = part ?? requestedRange(applicableRange(request, validators), object.sizeBytes)
  const { offset, length } = range ?? { offset: 0, length: object.sizeBytes }
  const isPartial = range !== undefined && length > 0

  const wantsChecksum = request.headers.get('x-amz-checksum-mode') === 'ENABLED'
  const isLatest = !request.query.has('versionId')
  const headers = {
    ...contentHeaders,
    ...validators,
    ...(wantsChecksum && checksumHeaders(attributes, range, part)),
    ...lockHeaders(object),
    ...(isLatest && (await expiryHeader(bucket, object))),
    'x-amz-tagging-count': object.tags?.length ? String(object.tags.length) : undefined,
    'accept-ranges': 'bytes',
    'content-length': String(length),
    'content-range': isPartial ? `bytes ${offset}-${offset + length - 1}/${object.sizeBytes}` : undefined,
    'x-amz-mp-parts-count': part && attributes.multipart?.count.toString(),
    // A browser must not answer a CORS request from a reply that it cached without an origin.
    vary: 'Origin',
    'x-content-type-options': 'nosniff',
    'x-potluck-cid': object.cid.toString(),
  }

  const reply = { status: isPartial ? 206 : 200, headers }
  if (request.method === 'HEAD' || length === 0) return reply

  const pieces = served.read(folder, object.cid, { signal, offset, length, isPassing: 'rehashed' })
  return { ...reply, content: check ? whileServed(pieces, check) : pieces }
}

/** The Range header, unless If-Range shows that the client has another version. It then gets the whole object. */
function applicableRange(
  { headers }: S3Request,
  validators: Record<'etag' | 'last-modified', string>,
): string | undefined {
  const ifRange = headers.get('if-range')
  const isCurrent = ifRange === undefined || ifRange === validators.etag || ifRange === validators['last-modified']
  return isCurrent ? headers.get('range') : undefined
}

function versionHeaders({ writtenMs, versionId }: ObjectInfo): { 'last-modified': string; 'x-amz-version-id': string } {
  return { 'last-modified': dateOf(writtenMs).toUTCString(), 'x-amz-version-id': versionId }
}

/** The object's stored headers, overridden by the request's `response-*` query parameters. */
function contentHeadersOf({ key, query }: S3Request, attributes: Attributes): Record<string, string> {
  const headers: Record<string, string> = Object.fromEntries(attributes.headers.map(({ name, value }) => [name, value]))
  headers['content-type'] ??= mime.getType(key) ?? 'application/octet-stream'

  for (const name of standardHeaders) {
    const override = query.get(`response-${name}`)
    if (override !== undefined) headers[name] = headerValueOf(override)
  }

  return headers
}

function requestedPart(
  { query, headers }: S3Request,
  attributes: Attributes,
  sizeBytes: number,
): ObjectPart | undefined {
  if (!query.has('partNumber')) return undefined
  if (headers.has('range')) throw new S3Error('InvalidRequest', 'a request cannot have both a range and a part number')

  const parts = partsOf(attributes, sizeBytes)
  if (!parts) throw notImplemented('reading a part of an object whose part sizes were not stored')
  const part = parts[partNumberOf(query.get('partNumber')) - 1]
  if (!part)
    throw new S3Error('InvalidPart', `the part number is too high; the object's last part is number ${parts.length}`)
  return part
}

/**
 * The checksum headers for a whole object or one part. Any other range gets none, because clients would compare the
 * object's checksum with the bytes that they received.
 */
export function checksumHeaders(attributes: Attributes, range?: Bytes, part?: ObjectPart): Reply['headers'] {
  const partValue = part?.checksum && base64(part.checksum.digest)
  const value = range ? partValue : checksumText(attributes)
  if (!attributes.checksum || !value) return {}
  return { [checksumHeader(attributes.checksum.algorithm)]: value, 'x-amz-checksum-type': checksumType(attributes) }
}

export async function getAttributes(call: S3Call): Promise<Reply> {
  const { headers } = call.request
  const [object] = await requestedObject(call)
  const attributes = attributesOf(object)

  const allAttributes = {
    ETag: etagOf(attributes).slice(1, -1),
    Checksum: attributes.checksum && fields(checksumFields(attributes)),
    ObjectParts: attributes.multipart && describeParts(headers, attributes, object.sizeBytes),
    StorageClass: 'STANDARD',
    ObjectSize: object.sizeBytes,
  }

  const names = (headers.get('x-amz-object-attributes') ?? '').split(',').map((name) => name.trim())
  if (!names.every((name) => Object.hasOwn(allAttributes, name)))
    throw new S3Error(
      'InvalidArgument',
      `x-amz-object-attributes must list some of ${Object.keys(allAttributes).join(', ')}`,
    )

  const chosen = Object.fromEntries(Object.entries(allAttributes).filter(([name]) => names.includes(name)))
  return { headers: versionHeaders(object), xml: resultDocument('GetObjectAttributesResponse', fields(chosen)) }
}

function describeParts(
  headers: S3Request['headers'],
  attributes: Attributes,
  sizeBytes: number,
): ReturnType<typeof fields> {
  const total = fields({ PartsCount: attributes.multipart?.count })
  const parts = partsOf(attributes, sizeBytes)
  if (!parts) return total

  const limit = pageSize(headers, 'x-amz-max-parts')
  const after = wholeNumber(headers.get('x-amz-part-number-marker'), 'x-amz-part-number-marker') ?? 0
  const page = parts.slice(after, after + limit)
  const last = after + page.length

  const position = fields({
    PartNumberMarker: after,
    NextPartNumberMarker: last,
    MaxParts: limit,
    IsTruncated: last < parts.length,
  })
  const described = page.map(({ length, checksum }, index) =>
    element('Part', fields({ PartNumber: after + index + 1, Size: length, ...checksumFieldOf(checksum) })),
  )
  return [...total, ...position, ...described]
}

export async function getObjectAcl(call: S3Call): Promise<Reply> {
  await requestedObject(call)
  return privateAcl
}

export async function putObjectAcl(call: S3Call): Promise<Reply> {
  await requestedObject(call, 'write')
  return await acceptPrivateAcl(call)
}
