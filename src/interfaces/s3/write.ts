// PutObject and CopyObject. Content is stored and verified first, and becomes the object in one commit afterwards.

import { sameBytes } from '../../base/bytes.ts'
import { codeOf } from '../../base/errors.ts'
import { sha256 } from '../../core/block.ts'
import type { Ingested } from '../../peer/buckets/folders.ts'
import type { Annotations, Bucket, ObjectInfo } from '../../peer/buckets/objects.ts'
import {
  type Attributes,
  attributesOf,
  checksumFields,
  encodeAttributes,
  etagOf,
  headersToStore,
  mtimeOf,
  type StoredHeaders,
} from './attributes.ts'
import { DigestedContent, declaredLength } from './body.ts'
import type { Reply, S3Call } from './call.ts'
import { algorithmNamed } from './checksums.ts'
import { isModified, preconditionFailed, writeCheck } from './conditions.ts'
import { dateOf, fields, resultDocument } from './documents.ts'
import { S3Error } from './errors.ts'
import { expiryHeader } from './lifecycle.ts'
import { requestedLock } from './locks.ts'
import { checksumHeaders } from './read.ts'
import { callIdOf, earlierResult } from './repeats.ts'
import { parseObjectPath, parseQuery, type S3Request, splitOnce } from './request.ts'
import { requestedTags } from './tags.ts'
import { requireServed } from './takedowns.ts'
import { findObject } from './versions.ts'

export async function putObject(call: S3Call): Promise<Reply> {
  const { request } = call
  if (request.headers.has('x-amz-copy-source')) return await copyObject(call)

  requireLength(request)
  const headers = headersToStore(request.headers)
  const body = call.body()
  const annotations = { tags: requestedTags(request.headers), ...requestedLock(request.headers) }

  const bucket = await call.bucket('write')
  const { object, attributes } = await storeObject(call, bucket, body, { headers, annotations })

  const written = await writtenHeaders(bucket, object)
  return { headers: { etag: etagOf(attributes), ...written, ...checksumHeaders(attributes) } }
}

/**
 * The version and expiry headers for the reply to a write. They omit the version ID `null`, which objects get while
 * versioning is suspended.
 */
export async function writtenHeaders(bucket: Bucket, object: ObjectInfo): Promise<Record<string, string | undefined>> {
  const versionId = object.versionId === 'null' ? undefined : object.versionId
  return { 'x-amz-version-id': versionId, ...(await expiryHeader(bucket, object)) }
}

/** Refuses an impossible lock before the content is transferred. */
export async function requireLockable(bucket: Bucket, annotations: Annotations): Promise<void> {
  if (annotations.retention || annotations.hold) await bucket.requireLockable(annotations)
}

/** Requires Content-Length or Transfer-Encoding. Without them the body reads as empty, and would replace the object. */
export function requireLength({ headers }: S3Request): void {
  if (!headers.has('content-length') && !headers.has('transfer-encoding'))
    throw new S3Error('MissingContentLength', 'an upload needs Content-Length or Transfer-Encoding')
}

async function copyObject(call: S3Call): Promise<Reply> {
  const { request, served, signal } = call
  const copiesMetadata = asksToCopy(request, 'metadata')
  const copiesTags = asksToCopy(request, 'tagging')
  if (request.headers.has('x-amz-copy-source-range'))
    throw new S3Error('InvalidArgument', 'only the copy of a part can have a range')
  const algorithm = algorithmNamed(request.headers.get('x-amz-checksum-algorithm'))

  const bucket = await call.bucket('write')
  // Look for an earlier attempt first: the source may have changed since, or be gone.
  const earlier = await earlierCopy(call, bucket)
  if (earlier) return await copyReply(bucket, earlier, undefined)

  const source = await copySource(call)
  const changesNothing = copiesMetadata && !algorithm && !request.headers.get('x-amz-storage-class')
  if (source.isTarget && changesNothing)
    throw new S3Error('InvalidRequest', 'an object can be copied onto itself only to replace its metadata')

  const sourceAttributes = attributesOf(source.object)
  const headers = copiesMetadata ? sourceAttributes.headers : headersToStore(request.headers)
  const tags = copiesTags ? source.object.tags : requestedTags(request.headers)
  const annotations = { tags, ...requestedLock(request.headers) }

  const pieces = served.read(source.bucket.folder, source.object.cid, { signal })
  using _ = call.keepAlive()
  const content = new DigestedContent(pieces, algorithm ?? sourceAttributes.checksum?.algorithm)
  const { object } = await storeObject(call, bucket, content, { headers, annotations })

  return await copyReply(bucket, object, source.object.versionId)
}

async function earlierCopy(call: S3Call, bucket: Bucket): Promise<ObjectInfo | undefined> {
  const { key } = call.request
  const ownId = callIdOf(call, key)
  if (!ownId) return undefined

  return await earlierResult(bucket, key, ({ callId }) => callId !== undefined && sameBytes(callId, ownId))
}

async function copyReply(bucket: Bucket, object: ObjectInfo, sourceVersionId: string | undefined): Promise<Reply> {
  const attributes = attributesOf(object)
  const result = { LastModified: dateOf(object.writtenMs).toISOString(), ETag: etagOf(attributes) }
  return {
    headers: { ...(await writtenHeaders(bucket, object)), 'x-amz-copy-source-version-id': sourceVersionId },
    xml: resultDocument('CopyObjectResult', fields({ ...result, ...checksumFields(attributes) })),
  }
}

function asksToCopy({ headers }: S3Request, what: 'metadata' | 'tagging'): boolean {
  const directive = headers.get(`x-amz-${what}-directive`) ?? 'COPY'
  if (directive !== 'COPY' && directive !== 'REPLACE')
    throw new S3Error('InvalidArgument', `x-amz-${what}-directive must be COPY or REPLACE`)
  return directive === 'COPY'
}

/** The object that `x-amz-copy-source` names. Throws unless the access key may read it and its preconditions hold. */
export async function copySource(call: S3Call): Promise<{ bucket: Bucket; object: ObjectInfo; isTarget: boolean }> {
  const { request } = call
  const text = Buffer.from(request.headers.get('x-amz-copy-source') ?? '', 'latin1').toString()
  const [path, query] = splitOnce(text, '?')
  const { bucket: name, key } = parseObjectPath(path.replace(/^(\/|%2F)/i, ''))
  const versionId = parseQuery(query).get('versionId')
  if (key === '' || (query !== '' && versionId === undefined))
    throw new S3Error('InvalidArgument', 'x-amz-copy-source must be BUCKET/KEY, percent-encoded')

  const bucket = await call.bucket('read', name)
  const object = await findObject(bucket, key, versionId)
  await requireServed(call, bucket, object)
  const etag = etagOf(attributesOf(object))
  if (!isModified(request.headers, 'x-amz-copy-source-', etag, object.writtenMs)) throw preconditionFailed()

  const isTarget = name === request.bucket && key === request.key && versionId === undefined
  return { bucket, object, isTarget }
}

async function storeObject(
  call: S3Call,
  bucket: Bucket,
  pieces: DigestedContent,
  { headers, annotations }: { headers: StoredHeaders; annotations: Annotations },
): Promise<{ object: ObjectInfo; attributes: Attributes }> {
  await requireLockable(bucket, annotations)
  await using content = await call.served.ingestObject(bucket.folder, pieces, {
    expectedBytes: declaredLength(call.request),
    signal: call.signal,
  })

  const callId = callIdOf(call, call.request.key)
  const attributes = { md5: pieces.md5, checksum: pieces.checksum, headers, multipart: undefined, callId }
  const commit = (stored: Attributes): Promise<ObjectInfo> =>
    commitObject(call, bucket, content, { attributes: stored, annotations, callId })

  const object = await commit(attributes).catch(async (error: unknown) => {
    // An append-only key may repeat a write whose attributes are all equal. The call ID that a conditional write has
    // stored among them must not make a difference.
    const mayDifferInCallId = codeOf(error) === 'ROLE_REFUSED' && call.grant.isAppendOnly && !callId
    const current = mayDifferInCallId ? await bucket.head(call.request.key) : undefined
    const storedId = current && 'cid' in current ? attributesOf(current).callId : undefined
    if (!storedId) throw error

    return await commit({ ...attributes, callId: storedId })
  })
  return { object, attributes }
}

/** Writes stored content to the request's key, under the request's conditions. */
export async function commitObject(
  { request, clock }: S3Call,
  bucket: Bucket,
  content: Ingested,
  given: { attributes: Attributes; annotations: Annotations; callId?: Uint8Array | undefined },
): Promise<ObjectInfo> {
  const { attributes, annotations } = given
  const check = writeCheck(request.headers)
  const mtimeMs = mtimeOf(attributes.headers) ?? clock.nowMs()
  const object = { content, mtimeMs, extension: encodeAttributes(attributes), annotations }

  // An upload is completed only once, so its ID serves as the call's.
  const uploadId = attributes.multipart?.uploadId
  const callId = uploadId ? sha256(Buffer.from(uploadId)) : given.callId

  return (await bucket.write({ key: request.key, object, callId, ...(check && { check }) })) as ObjectInfo
}
