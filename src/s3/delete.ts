// DeleteObject and DeleteObjects. Earlier versions cannot be deleted: they protect a folder from the holder of a key.
import { childrenOf, element, type Markup, textOf, type XmlElement } from '../http/xml.ts'
import type { Bucket } from '../operations/served/objects.ts'
import type { Call, Reply } from './call.ts'
import { preconditionFailed, type WriteCheck, wholeSeconds, writeCheck } from './conditions.ts'
import { exactText, fields, malformedXml, readDocument, resultDocument, textsOf } from './documents.ts'
import { notImplemented, s3ErrorOf } from './errors.ts'
import { s3Limits } from './limits.ts'
import { versionIdOf } from './read.ts'
import { checkedKey, wholeNumber } from './request.ts'

interface Deletion {
  key: string
  version: string | undefined
  checkEtag: WriteCheck | undefined
  size: string | undefined
  modified: string | undefined
}

export async function deleteObject(call: Call): Promise<Reply> {
  const { key, query, headers } = call.request
  await remove(await call.bucket('write'), {
    key,
    version: query.get('versionId'),
    checkEtag: writeCheck(headers),
    size: headers.get('x-amz-if-match-size'),
    modified: headers.get('x-amz-if-match-last-modified-time'),
  })
  return { status: 204 }
}

export async function deleteObjects(call: Call): Promise<Reply> {
  const bucket = await call.bucket('write')
  const document = await readDocument(call.body(), 'Delete')
  const deletions = childrenOf(document, 'Object').map(deletionOf)
  if (deletions.length < 1 || deletions.length > s3Limits.deletesMax)
    throw malformedXml(`a request deletes between 1 and ${s3Limits.deletesMax} objects`)
  const isQuiet = childrenOf(document, 'Quiet').some((quiet) => textOf(quiet).trim() === 'true')
  const resultOf = async (deletion: Deletion): Promise<Markup | undefined> => {
    const named = fields({ Key: exactText(deletion.key), VersionId: deletion.version })
    try {
      await remove(bucket, deletion)
      return isQuiet ? undefined : element('Deleted', named)
    } catch (error) {
      const { code, message, status } = s3ErrorOf(error)
      // Clients retry a failed request, but not a failed key. Deleting again is harmless.
      if (status === 500 || status === 503) throw error
      return element('Error', [named, fields({ Code: code, Message: message })])
    }
  }
  // Concurrent writes share a commit.
  const settled = await Promise.allSettled(deletions.map(resultOf))
  const results = settled.map((result) => {
    if (result.status === 'rejected') throw result.reason
    return result.value
  })
  return { xml: resultDocument('DeleteResult', results) }
}

function deletionOf(object: XmlElement): Deletion {
  const texts = textsOf(object)
  const [key, etag] = [texts.get('Key'), texts.get('ETag')]
  if (!key) throw malformedXml('every Object needs a Key')
  return {
    key,
    version: texts.get('VersionId') || undefined,
    checkEtag: etag === undefined ? undefined : writeCheck(new Map([['if-match', etag]])),
    size: texts.get('Size'),
    modified: texts.get('LastModifiedTime'),
  }
}

async function remove(bucket: Bucket, { key, version, checkEtag, size, modified }: Deletion): Promise<void> {
  const [versionId, sizeBytes] = [versionIdOf(version), wholeNumber(size, 'the size')]
  const check: WriteCheck = (current) => {
    if (versionId !== undefined && versionId !== current?.versionId)
      throw notImplemented('deleting a version other than the current one')
    checkEtag?.(current)
    if (!current) return
    if (sizeBytes !== undefined && sizeBytes !== current.sizeBytes) throw preconditionFailed()
    if (modified !== undefined && wholeSeconds(Date.parse(modified)) !== wholeSeconds(current.writtenMs))
      throw preconditionFailed()
  }
  await bucket.write({ key: checkedKey(key), object: undefined, check })
}
