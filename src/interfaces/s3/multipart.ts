// Creating, filling, completing and aborting a multipart upload. An unfinished upload exists only on the member that
// created it, to which the others relay these requests (relay.ts). S3's metadata is stored with an upload and with each
// of its parts as a *note*.
import { codeOf } from '../../base/errors.ts'
import type { Bucket, ObjectInfo } from '../../peer/buckets/objects.ts'
import { type Upload, type UploadPart, unknownUpload } from '../../peer/buckets/uploads.ts'
import { joinParts } from '../../peer/buckets/uploads-join.ts'
import { type Attributes, attributesOf, checksumFields, etagOf } from './attributes.ts'
import { DigestedContent, declaredLength } from './body.ts'
import type { Reply, S3Call } from './call.ts'
import { type Algorithm, base64, checksumFieldOf, checksumHeader } from './checksums.ts'
import {
  chooseParts,
  completedAttributes,
  type ListedPart,
  listedParts,
  md5OfParts,
  partNotes,
  uploadNoteOf,
  uploadNotes,
} from './completion.ts'
import { copiedRange } from './conditions.ts'
import { dateOf, exactText, fields, readDocument, resultDocument } from './documents.ts'
import { notImplemented, S3Error } from './errors.ts'
import { earlierResult } from './repeats.ts'
import { partNumberOf } from './request.ts'
import { commitObject, copySource, requireLength, requireLockable, writtenHeaders } from './write.ts'

export async function createUpload(call: S3Call): Promise<Reply> {
  const { request, served, signal } = call
  if (request.headers.has('if-match') || request.headers.has('if-none-match'))
    throw notImplemented('If-Match or If-None-Match in CreateMultipartUpload')

  const note = uploadNoteOf(request, call.grant.id)
  const bucket = await call.bucket('write')
  await requireLockable(bucket, note)
  const { id } = await served.uploadHosts.create(bucket.folder, request.key, uploadNotes.encode(note), { signal })

  const type = note.algorithm && (note.isComposite ? 'COMPOSITE' : 'FULL_OBJECT')
  const result = fields({ Bucket: request.bucket, Key: exactText(request.key), UploadId: id })
  return {
    headers: { 'x-amz-checksum-algorithm': note.algorithm, 'x-amz-checksum-type': type },
    xml: resultDocument('InitiateMultipartUploadResult', result),
  }
}

export function requestedUpload({ uploads, request, grant }: S3Call, { folder }: Bucket): Upload {
  const upload = uploads.find(folder, request.key, request.query.get('uploadId') ?? '')
  if (!upload) throw unknownUpload()

  const isChange = request.method !== 'GET'
  if (grant.isAppendOnly && isChange && uploadNotes.decode(upload.note).creator !== grant.id)
    throw new S3Error('AccessDenied', "this key is append-only, and cannot change another key's upload")
  return upload
}

/** Where a part is stored, and the checksum that its upload requires. */
interface PartTarget {
  bucket: Bucket
  upload: Upload
  number: number
  algorithm: Algorithm | undefined
}

export async function uploadPart(call: S3Call): Promise<Reply> {
  const { request, uploads } = call
  const number = partNumberOf(request.query.get('partNumber'))
  const bucket = await call.bucket('write')
  const upload = requestedUpload(call, bucket)
  using _active = uploads.keepActive(upload)
  const { algorithm } = uploadNotes.decode(upload.note)

  const target = { bucket, upload, number, algorithm }
  if (request.headers.has('x-amz-copy-source')) return await copyPart(call, target)
  return await receivePart(call, target)
}

/** UploadPart: the content is the request's body. */
async function receivePart(call: S3Call, target: PartTarget): Promise<Reply> {
  requireLength(call.request)
  const body = call.body({ algorithm: target.algorithm })
  await storePart(call, target, body, declaredLength(call.request) ?? 0)

  const { md5, checksum } = body
  const checksumHeaders = checksum && { [checksumHeader(checksum.algorithm)]: base64(checksum.digest) }
  return { headers: { etag: etagOf({ md5 }), ...checksumHeaders } }
}

/** UploadPartCopy: the content is a range of another object. */
async function copyPart(call: S3Call, target: PartTarget): Promise<Reply> {
  const { request, served, signal } = call
  const { bucket: source, object } = await copySource(call)
  const range = copiedRange(request.headers.get('x-amz-copy-source-range'), object.sizeBytes)
  const copy = new DigestedContent(served.read(source.folder, object.cid, { signal, ...range }), target.algorithm)

  using _ = call.keepAlive()
  const { writtenMs } = await storePart(call, target, copy, range.length)

  const result = {
    LastModified: dateOf(writtenMs).toISOString(),
    ETag: etagOf(copy),
    ...checksumFieldOf(copy.checksum),
  }
  return {
    headers: { 'x-amz-copy-source-version-id': object.versionId },
    xml: resultDocument('CopyPartResult', fields(result)),
  }
}

async function storePart(
  { served, uploads, signal }: S3Call,
  { bucket, upload, number }: PartTarget,
  pieces: DigestedContent,
  expectedBytes: number,
): Promise<UploadPart> {
  using _ = await uploads.claimRoom(bucket.folder, expectedBytes)
  await using content = await served.ingest(bucket.folder, pieces, { signal })
  // Check the space again: the size may have been unknown.
  await uploads.requireRoom(0)

  const part = { number, cid: content.cid, sizeBytes: content.sizeBytes, note: partNotes.encode(pieces) }
  return await uploads.putPart(bucket.folder, upload, part)
}

export async function completeUpload(call: S3Call): Promise<Reply> {
  const { request } = call
  const bucket = await call.bucket('write')
  const listed = listedParts(await readDocument(call.body({ ignoresChecksum: true }), 'CompleteMultipartUpload'))

  using _ = call.keepAlive()
  const object = await complete(call, bucket, listed).catch(async (error: unknown) => {
    // A retry after a lost reply finds the upload gone. Report success if a recent version came from this upload.
    if (codeOf(error) !== 'UPLOAD_UNKNOWN') throw error

    const isFromThisUpload = ({ md5, multipart }: Attributes): boolean =>
      multipart?.uploadId === request.query.get('uploadId') && md5OfParts(listed).equals(md5)
    const earlier = await earlierResult(bucket, request.key, isFromThisUpload)
    if (!earlier) throw error
    return earlier
  })

  const attributes = attributesOf(object)
  const result = { Location: request.rawPath, Bucket: request.bucket, Key: exactText(request.key) }
  const described = fields({ ...result, ETag: etagOf(attributes), ...checksumFields(attributes) })
  return {
    headers: await writtenHeaders(bucket, object),
    xml: resultDocument('CompleteMultipartUploadResult', described),
  }
}

async function complete(call: S3Call, bucket: Bucket, listed: readonly ListedPart[]): Promise<ObjectInfo> {
  const { request, served, uploads, signal } = call
  const upload = requestedUpload(call, bucket)
  return await uploads.complete(upload, async (stored) => {
    const parts = chooseParts(listed, stored)
    const attributes = await completedAttributes(request, upload, md5OfParts(listed), parts)

    await using content = await joinParts(served, bucket.folder, parts, { signal })
    const { tags, retention, hold } = uploadNotes.decode(upload.note)
    return await commitObject(call, bucket, content, { attributes, annotations: { tags, retention, hold } })
  })
}

export async function abortUpload(call: S3Call): Promise<Reply> {
  const bucket = await call.bucket('write')
  await call.uploads.abort(requestedUpload(call, bucket))
  return { status: 204 }
}
