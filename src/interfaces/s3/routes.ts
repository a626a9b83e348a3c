// Chooses the operation of a request. Query parameters and `x-amz-` headers that are not known to be honored are
// refused, so that a request for encryption or a public ACL never seems to succeed.

import { standardHeaders } from './attributes.ts'
import * as buckets from './buckets.ts'
import type { Reply, S3Call } from './call.ts'
import { algorithms, checksumHeader } from './checksums.ts'
import { getCors, putCors } from './cors.ts'
import { deleteObject, deleteObjects } from './delete.ts'
import { notImplemented, S3Error } from './errors.ts'
import { getLifecycle, putLifecycle } from './lifecycle.ts'
import { listObjects, listVersions } from './listing.ts'
import * as locks from './locks.ts'
import { abortUpload, completeUpload, createUpload, uploadPart } from './multipart.ts'
import { listParts, listUploads } from './multipart-listing.ts'
import { getAttributes, getObject, getObjectAcl, putObjectAcl } from './read.ts'
import type { S3Request } from './request.ts'
import * as tags from './tags.ts'
import { getVersioning, putVersioning } from './versions.ts'
import { putObject } from './write.ts'

export type Operation = (call: S3Call) => Promise<Reply>
type Route = readonly [subresource: string | undefined, operation: Operation, parameters?: string]

const listingParameters = 'prefix delimiter encoding-type'
const readParameters = `versionId partNumber ${standardHeaders.map((name) => `response-${name}`).join(' ')}`

/**
 * The first route whose subresource is in the query applies, and one without a subresource always does. A route's third
 * entry lists the further query parameters that it accepts.
 */
const routes: Record<string, readonly Route[]> = {
  'GET service': [[undefined, buckets.listBuckets, 'prefix max-buckets continuation-token']],
  'HEAD bucket': [[undefined, buckets.headBucket]],
  'GET bucket': [
    ['location', buckets.getLocation],
    ['versioning', getVersioning],
    ['object-lock', locks.getLockConfiguration],
    ['lifecycle', getLifecycle],
    ['cors', getCors],
    ['tagging', tags.getBucketTagging],
    ['acl', buckets.getBucketAcl],
    ['versions', listVersions, `${listingParameters} max-keys key-marker version-id-marker`],
    ['uploads', listUploads, `${listingParameters} max-uploads key-marker upload-id-marker`],
    ['list-type', listObjects, `${listingParameters} max-keys continuation-token start-after fetch-owner`],
    [undefined, listObjects, `${listingParameters} max-keys marker`],
  ],
  'PUT bucket': [
    ['acl', buckets.putBucketAcl],
    ['versioning', putVersioning],
    ['object-lock', locks.putLockConfiguration],
    ['lifecycle', putLifecycle],
    ['cors', putCors],
    ['tagging', tags.putBucketTagging],
    [undefined, buckets.createBucket],
  ],
  'POST bucket': [['delete', deleteObjects]],
  'DELETE bucket': [
    ['lifecycle', buckets.deleteDocument('lifecycle')],
    ['cors', buckets.deleteDocument('cors')],
    ['tagging', buckets.deleteDocument('tagging')],
    [undefined, buckets.deleteBucket],
  ],
  'HEAD object': [[undefined, getObject, readParameters]],
  'GET object': [
    ['uploadId', listParts, 'max-parts part-number-marker encoding-type'],
    ['attributes', getAttributes, 'versionId'],
    ['tagging', tags.getTagging, 'versionId'],
    ['retention', locks.getRetention, 'versionId'],
    ['legal-hold', locks.getLegalHold, 'versionId'],
    ['acl', getObjectAcl, 'versionId'],
    [undefined, getObject, readParameters],
  ],
  'PUT object': [
    ['uploadId', uploadPart, 'partNumber'],
    ['acl', putObjectAcl, 'versionId'],
    ['tagging', tags.putTagging, 'versionId'],
    ['retention', locks.putRetention, 'versionId'],
    ['legal-hold', locks.putLegalHold, 'versionId'],
    [undefined, putObject],
  ],
  'POST object': [
    ['uploads', createUpload],
    ['uploadId', completeUpload],
  ],
  'DELETE object': [
    ['uploadId', abortUpload],
    ['tagging', tags.deleteTagging, 'versionId'],
    [undefined, deleteObject, 'versionId'],
  ],
}

const generalParameter = /^(x-amz-.*|x-id|AWSAccessKeyId|Signature|Expires|content-type|content-md5)$/i

const knownHeaders = new Set([
  ...algorithms.map(checksumHeader),
  ...`api-version bypass-governance-retention checksum-algorithm checksum-mode checksum-type content-sha256 copy-source
  copy-source-if-match copy-source-if-modified-since copy-source-if-none-match copy-source-if-unmodified-since copy-source-range date
  decoded-content-length if-match-last-modified-time if-match-size max-parts metadata-directive mp-object-size object-attributes
  optional-object-attributes part-number-marker request-payer sdk-checksum-algorithm tagging-directive te trailer user-agent
  bucket-object-lock-enabled object-lock-legal-hold object-lock-mode object-lock-retain-until-date storage-class tagging
  transition-default-minimum-object-size`
    .split(/\s+/)
    .map((name) => `x-amz-${name}`),
])

/** Headers of unsupported features, with the values that are accepted because they request the default behavior. */
const defaultValues: Record<string, readonly string[]> = {
  'x-amz-acl': ['', 'private', 'bucket-owner-full-control'],
  'x-amz-object-ownership': ['BucketOwnerEnforced'],
  'x-amz-security-token': [''],
}

/** The storage classes that clients may request. Every object is stored alike, and reported as STANDARD. */
const storageClasses =
  /^(STANDARD|REDUCED_REDUNDANCY|STANDARD_IA|ONEZONE_IA|INTELLIGENT_TIERING|GLACIER|GLACIER_IR|DEEP_ARCHIVE)?$/

const unsupportedInWrites = ['content-range', 'if-modified-since', 'if-unmodified-since']

export function operationOf({ method, bucket, key, query, headers }: S3Request): Operation {
  const candidates = routes[`${method} ${targetOf(bucket, key)}`]
  if (!candidates) throw new S3Error('MethodNotAllowed', `${method} is not allowed here`)
  const route = candidates.find(([subresource]) => subresource === undefined || query.has(subresource))
  if (!route) throw notImplemented(`this kind of ${method} request`)

  const [subresource, operation, parameters = ''] = route
  for (const name of query.keys()) {
    const isKnown = name === subresource || generalParameter.test(name) || parameters.split(' ').includes(name)
    if (!isKnown) throw notImplemented(`${method} with the parameter '${name}'`)
  }

  for (const [name, value] of headers) {
    if (!isHonored(method, name, value)) throw notImplemented(`what the header ${name} asks for`)
  }
  if (!storageClasses.test(headers.get('x-amz-storage-class') ?? ''))
    throw new S3Error('InvalidStorageClass', 'the storage class is unknown')

  return operation
}

function targetOf(bucket: string, key: string): 'service' | 'bucket' | 'object' {
  if (bucket === '') return 'service'
  return key === '' ? 'bucket' : 'object'
}

function isHonored(method: string, header: string, value: string): boolean {
  if (header.startsWith('x-amz-'))
    return (
      knownHeaders.has(header) || header.startsWith('x-amz-meta-') || defaultValues[header]?.includes(value) === true
    )

  const isRead = method === 'GET' || method === 'HEAD'
  return isRead || !unsupportedInWrites.includes(header)
}
