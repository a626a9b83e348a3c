// DeleteObject and DeleteObjects. An object that is deleted without a version ID stays in the folder's history.

import { codeOf } from '../../base/errors.ts'
import type { Bucket, DeleteMarker, ObjectInfo } from '../../peer/buckets/objects.ts'
import { childrenOf, element, type Markup, textOf, type XmlElement } from '../http/xml.ts'
import type { Reply, S3Call } from './call.ts'
import { preconditionFailed, type WriteCheck, wholeSeconds, writeCheck } from './conditions.ts'
import { exactText, fields, malformedXml, readDocument, resultDocument, textsOf } from './documents.ts'
import { notImplemented, s3ErrorOf } from './errors.ts'
import { s3Limits } from './limits.ts'
import { callIdOf } from './repeats.ts'
import { checkedKey, wholeNumber } from './request.ts'
import { asksToBypass, versionHeaders, versionIdOf } from './versions.ts'

interface Deletion {
  key: string
  version: string | undefined
  /** The ETag that a request for several objects states in its body. */
  etag?: string | undefined
  checkEtag: WriteCheck | undefined
  size: string | undefined
  modified: string | undefined
}

export async function deleteObject(call: S3Call): Promise<Reply> {
  const { key, query, headers } = call.request
  const version = await remove(call, await call.bucket('write'), {
    key,
    version: query.get('versionId'),
    checkEtag: writeCheck(headers),
    size: headers.get('x-amz-if-match-size'),
    modified: headers.get('x-amz-if-match-last-modified-time'),
  })
  return { status: 204, ...(version && { headers: versionHeaders(version) }) }
}

export async function deleteObjects(call: S3Call): Promise<Reply> {
  const bucket = await call.bucket('write')
  const document = await readDocument(call.body(), 'Delete')
  const deletions = childrenOf(document, 'Object').map(deletionOf)
  if (deletions.length < 1 || deletions.length > s3Limits.deletesMax)
    throw malformedXml(`a request must list between 1 and ${s3Limits.deletesMax} objects`)

  const isQuiet = childrenOf(document, 'Quiet').some((quiet) => textOf(quiet).trim() === 'true')

  // Start all deletions at once, so that the bucket can batch them into shared commits. Wait for all of them even if
  // one fails.
  const settled = await Promise.allSettled(
    deletions.map((deletion) => removeAndReport(call, bucket, deletion, { isQuiet })),
  )
  const results = settled.map((result) => {
    if (result.status === 'rejected') throw result.reason
    return result.value
  })

  return { xml: resultDocument('DeleteResult', results) }
}

/** Returns the element that reports one deletion or its error. With `isQuiet`, only errors are reported. */
async function removeAndReport(
  call: S3Call,
  bucket: Bucket,
  deletion: Deletion,
  { isQuiet }: { isQuiet: boolean },
): Promise<Markup | undefined> {
  const keyFields = fields({ Key: exactText(deletion.key), VersionId: deletion.version })
  try {
    const version = await remove(call, bucket, deletion)
    if (isQuiet) return undefined

    const isMarker = version !== undefined && 'isDeleteMarker' in version
    const marker = isMarker && fields({ DeleteMarker: true, DeleteMarkerVersionId: version.versionId })
    return element('Deleted', [keyFields, marker])
  } catch (error) {
    const { code, message, status } = s3ErrorOf(error)
    // Fail the whole request on a server error: clients retry requests, but not single keys. A retry is harmless.
    if (status === 500 || status === 503) throw error
    return element('Error', [keyFields, fields({ Code: code, Message: message })])
  }
}

function deletionOf(object: XmlElement): Deletion {
  const texts = textsOf(object)
  const key = texts.get('Key')
  const etag = texts.get('ETag')
  if (!key) throw malformedXml('every Object needs a Key')

  return {
    key,
    version: texts.get('VersionId') || undefined,
    etag,
    checkEtag: etag === undefined ? undefined : writeCheck(new Map([['if-match', etag]])),
    size: texts.get('Size'),
    modified: texts.get('LastModifiedTime'),
  }
}

/** Deletes one object or version. Returns the new delete marker or the deleted version, if there is one. */
async function remove(
  call: S3Call,
  bucket: Bucket,
  { key, version, etag, checkEtag, size, modified }: Deletion,
): Promise<ObjectInfo | DeleteMarker | undefined> {
  const versionId = versionIdOf(version)
  const sizeBytes = wholeNumber(size, 'the size')

  const check: WriteCheck = (current) => {
    checkEtag?.(current)
    if (!current) return
    if (sizeBytes !== undefined && sizeBytes !== current.sizeBytes) throw preconditionFailed()
    if (modified !== undefined && wholeSeconds(Date.parse(modified)) !== wholeSeconds(current.writtenMs))
      throw preconditionFailed()
  }

  const callId = callIdOf(call, JSON.stringify([key, version]), [etag, size, modified])
  const write = { key: checkedKey(key), check, callId }
  if (versionId === undefined) return await bucket.write({ ...write, object: undefined })

  const bypasses = asksToBypass(call)
  return await bucket.deleteVersion({ ...write, versionId, bypasses }).catch(async (error: unknown) => {
    // A conditional deletion of a version that is already gone succeeds. That is safe, since IDs are never reused.
    const mayBeGone = codeOf(error) === 'NoSuchKey' && versionId !== 'null'
    if (mayBeGone && !(await bucket.head(key, versionId))) return undefined

    if (codeOf(error) !== 'BUCKET_STATE') throw error
    throw notImplemented('deleting an earlier version in a bucket without versioning')
  })
}
