// ListMultipartUploads, which asks all members that store uploads, and ListParts, which runs on the member that stores
// the upload.

import type { Page } from '../../peer/buckets/objects.ts'
import type { ListedUpload } from '../../peer/buckets/upload-hosts.ts'
import { element } from '../http/xml.ts'
import { etagOf } from './attributes.ts'
import type { Reply, S3Call } from './call.ts'
import { checksumFieldOf } from './checksums.ts'
import { partNotes, uploadNotes } from './completion.ts'
import { dateOf, fields, owner, resultDocument } from './documents.ts'
import { emptyPage, Listing } from './listing.ts'
import { requestedUpload } from './multipart.ts'
import { wholeNumber } from './request.ts'

const ownerFields = fields({ Initiator: owner, Owner: owner, StorageClass: 'STANDARD' })

export async function listUploads(call: S3Call): Promise<Reply> {
  const { query, bucket } = call.request
  const listing = new Listing(call.request, 'max-uploads')
  const after = query.get('key-marker') ?? ''
  const afterId = query.get('upload-id-marker') ?? ''

  const { folder } = await call.bucket('read')
  const all = await call.served.uploadHosts.list(folder, { signal: call.signal })
  const page = listing.limit === 0 ? emptyPage : pageOf(all, listing, after, afterId)

  const head = fields({
    Bucket: bucket,
    MaxUploads: listing.limit,
    KeyMarker: listing.text(after),
    UploadIdMarker: afterId,
    NextKeyMarker: listing.text(page.next?.after),
    NextUploadIdMarker: page.next?.afterVersion,
  })
  const uploads = page.items.map(({ key, id, createdMs }) => {
    const uploadFields = fields({ Key: listing.text(key), UploadId: id, Initiated: dateOf(createdMs).toISOString() })
    return element('Upload', [uploadFields, ownerFields])
  })
  return { xml: resultDocument('ListMultipartUploadsResult', head, listing.describe(page), uploads) }
}

const compareKeys = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b))

/**
 * The page that follows the key `after` and the upload `afterId`. Keys that share a part up to the delimiter are listed
 * once, as that common prefix. `all` must be sorted by upload ID, so that uploads of one key are listed in that order.
 */
function pageOf(
  all: ListedUpload[],
  { prefix, delimiter, limit }: Listing,
  after: string,
  afterId: string,
): Page<ListedUpload> {
  const matching = all.filter(({ key }) => key.startsWith(prefix)).sort((a, b) => compareKeys(a.key, b.key))
  const page: Page<ListedUpload> = { items: [], prefixes: [], next: undefined }
  let lastListed: Page<ListedUpload>['next']

  for (const upload of matching) {
    const commonPrefix = commonPrefixOf(upload.key, prefix, delimiter)
    const isDue =
      commonPrefix === undefined ? isUploadAfter(upload, after, afterId) : isNewPrefix(commonPrefix, after, lastListed)
    if (!isDue) continue

    const isFull = page.items.length + page.prefixes.length === limit
    if (isFull) return { ...page, next: lastListed }

    if (commonPrefix === undefined) {
      page.items.push(upload)
      lastListed = { after: upload.key, afterVersion: upload.id }
    } else {
      page.prefixes.push(commonPrefix)
      lastListed = { after: commonPrefix, afterVersion: '' }
    }
  }

  return page
}

/** At the key marker itself, only the uploads after the ID marker remain, and none if there is no ID marker. */
function isUploadAfter({ key, id }: ListedUpload, keyMarker: string, idMarker: string): boolean {
  if (key === keyMarker) return idMarker !== '' && id > idMarker
  return compareKeys(key, keyMarker) > 0
}

/** Whether a common prefix was listed neither on an earlier page nor just now. */
function isNewPrefix(commonPrefix: string, keyMarker: string, lastListed: Page<ListedUpload>['next']): boolean {
  return compareKeys(commonPrefix, keyMarker) > 0 && commonPrefix !== lastListed?.after
}

/** The key up to and including the first delimiter after the prefix. Undefined if there is no such delimiter. */
function commonPrefixOf(key: string, prefix: string, delimiter: string): string | undefined {
  if (delimiter === '') return undefined

  const index = key.indexOf(delimiter, prefix.length)
  return index < 0 ? undefined : key.slice(0, index + delimiter.length)
}

export async function listParts(call: S3Call): Promise<Reply> {
  const { query, bucket, key } = call.request
  const listing = new Listing(call.request, 'max-parts')
  const after = wholeNumber(query.get('part-number-marker'), 'part-number-marker') ?? 0

  const upload = requestedUpload(call, await call.bucket('read'))
  const remainingParts = call.uploads.parts(upload).filter(({ number }) => number > after)
  const page = remainingParts.slice(0, listing.limit)

  const head = fields({
    Bucket: bucket,
    Key: listing.text(key),
    UploadId: upload.id,
    PartNumberMarker: after,
    NextPartNumberMarker: page.at(-1)?.number ?? after,
    MaxParts: listing.limit,
    IsTruncated: page.length > 0 && page.length < remainingParts.length,
    ChecksumAlgorithm: uploadNotes.decode(upload.note).algorithm,
  })
  const parts = page.map(({ number, writtenMs, sizeBytes, note }) => {
    const { md5, checksum } = partNotes.decode(note)
    const partFields = { PartNumber: number, LastModified: dateOf(writtenMs).toISOString(), ETag: etagOf({ md5 }) }
    return element('Part', fields({ ...partFields, Size: sizeBytes, ...checksumFieldOf(checksum) }))
  })
  return { xml: resultDocument('ListPartsResult', head, ownerFields, parts) }
}
