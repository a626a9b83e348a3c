// ListObjects, ListObjectsV2 and ListObjectVersions. The bucket selects and orders the keys; this file parses the query
// and writes the XML.

import type { ObjectInfo, ObjectVersion, Page } from '../../peer/buckets/objects.ts'
import { type Content, element, type Markup } from '../http/xml.ts'
import { attributesOf, etagOf } from './attributes.ts'
import type { Reply, S3Call } from './call.ts'
import { dateOf, exactText, fields, owner, resultDocument } from './documents.ts'
import { S3Error } from './errors.ts'
import { encodePath, pageSize, type S3Request } from './request.ts'

/** What all listings of keys have in common. */
export class Listing {
  readonly prefix: string
  readonly delimiter: string
  readonly limit: number
  readonly #encoding: string | undefined

  constructor({ query }: S3Request, limitName: string) {
    this.prefix = query.get('prefix') ?? ''
    this.delimiter = query.get('delimiter') ?? ''
    this.limit = pageSize(query, limitName)
    this.#encoding = query.get('encoding-type')
    if (this.#encoding !== undefined && this.#encoding !== 'url')
      throw new S3Error('InvalidArgument', 'encoding-type must be url')
  }

  /** A key or a part of one, encoded as the client asked. */
  text(key: string | undefined): Content {
    if (!key) return key
    return this.#encoding ? encodePath(key) : exactText(key)
  }

  describe({ prefixes, next }: Page<unknown>): Markup[] {
    return [
      ...fields({
        Prefix: this.text(this.prefix),
        Delimiter: this.text(this.delimiter || undefined),
        EncodingType: this.#encoding,
        IsTruncated: next !== undefined,
      }),
      ...prefixes.map((prefix) => element('CommonPrefixes', element('Prefix', this.text(prefix)))),
    ]
  }
}

export const emptyPage: Page<never> = { items: [], prefixes: [], next: undefined }

export async function listObjects(call: S3Call): Promise<Reply> {
  const { query, bucket: name } = call.request
  const isV2 = query.has('list-type')
  if (isV2 && query.get('list-type') !== '2') throw new S3Error('InvalidArgument', 'list-type must be 2')

  const listing = new Listing(call.request, 'max-keys')
  const token = query.get('continuation-token')

  const marker = query.get(isV2 ? 'start-after' : 'marker') ?? ''
  const after = token ? keyOfToken(token) : marker

  const bucket = await call.bucket('read')
  const page = listing.limit === 0 ? emptyPage : await bucket.list({ ...listing, after })

  const position = isV2
    ? {
        KeyCount: page.items.length + page.prefixes.length,
        StartAfter: listing.text(query.get('start-after')),
        ContinuationToken: token,
        NextContinuationToken: page.next && tokenOf(page.next.after),
      }
    : { Marker: listing.text(after), NextMarker: listing.text(page.next?.after) }

  const hasOwner = !isV2 || query.get('fetch-owner') === 'true'
  const contents = page.items.map((item) =>
    element('Contents', [describeKey(listing, item), describeContent(item), hasOwner && ownerElement]),
  )
  const head = fields({ Name: name, MaxKeys: listing.limit, ...position })
  return { xml: resultDocument('ListBucketResult', head, listing.describe(page), contents) }
}

export async function listVersions(call: S3Call): Promise<Reply> {
  const { query, bucket: name } = call.request
  const listing = new Listing(call.request, 'max-keys')
  const after = query.get('key-marker') ?? ''
  const afterVersion = query.get('version-id-marker') || undefined
  if (afterVersion && !after) throw new S3Error('InvalidArgument', 'version-id-marker needs a key-marker')

  const bucket = await call.bucket('read')
  const page = listing.limit === 0 ? emptyPage : await bucket.versions({ ...listing, after, afterVersion })

  const head = fields({
    Name: name,
    MaxKeys: listing.limit,
    KeyMarker: listing.text(after),
    VersionIdMarker: afterVersion ?? '',
    NextKeyMarker: listing.text(page.next?.after),
    NextVersionIdMarker: page.next && (page.next.afterVersion ?? ''),
  })
  const versions = page.items.map((item) => describeVersion(listing, item))
  return { xml: resultDocument('ListVersionsResult', head, listing.describe(page), versions) }
}

const ownerElement = element('Owner', owner)

function describeVersion(listing: Listing, item: ObjectVersion): Markup {
  const common = [describeKey(listing, item), fields({ VersionId: item.versionId, IsLatest: item.isLatest })]
  return 'isDeleteMarker' in item
    ? element('DeleteMarker', [common, ownerElement])
    : element('Version', [common, describeContent(item), ownerElement])
}

function describeKey(listing: Listing, { key, writtenMs }: Pick<ObjectInfo, 'key' | 'writtenMs'>): Markup[] {
  return fields({ Key: listing.text(key), LastModified: dateOf(writtenMs).toISOString() })
}

function describeContent(item: ObjectInfo): Markup[] {
  return fields({ ETag: etagOf(attributesOf(item)), Size: item.sizeBytes, StorageClass: 'STANDARD' })
}

/** A continuation token encodes only the last object key, so a listing can continue on any member. */
const tokenOf = (key: string): string => Buffer.from(key).toString('base64url')

function keyOfToken(token: string): string {
  const key = Buffer.from(token, 'base64url').toString()
  if (tokenOf(key) !== token) throw new S3Error('InvalidArgument', 'the continuation token is not valid')
  return key
}
