// Operations on buckets. A bucket is a folder of the cluster, so deleting one only moves that folder to the trash.

import { codeOf } from '../../base/errors.ts'
import { keepFirstError } from '../../base/failures.ts'
import type { DocumentName } from '../../peer/buckets/objects.ts'
import { childrenOf, element } from '../http/xml.ts'
import { acceptPrivateAcl, privateAcl } from './acl.ts'
import type { Reply, S3Call } from './call.ts'
import { dateOf, fields, owner, readDocument, resultDocument } from './documents.ts'
import { notImplemented, S3Error } from './errors.ts'
import { isSet, wholeNumber } from './request.ts'

const defaultRegion = 'us-east-1'

export async function listBuckets({ served, grant, signal, request: { query } }: S3Call): Promise<Reply> {
  const prefix = query.get('prefix')
  const after = query.get('continuation-token') ?? ''

  const visible = await served.names(grant, { signal })
  const all = visible.filter((name) => name.startsWith(prefix ?? '') && name > after)
  const names = all.slice(0, wholeNumber(query.get('max-buckets'), 'max-buckets'))

  // Report 1970 as the creation date: clients require one, but folders do not record it.
  const creationDate = dateOf(0).toISOString()
  const buckets = names.map((name) => element('Bucket', fields({ Name: name, CreationDate: creationDate })))
  const next = names.length < all.length ? names.at(-1) : undefined
  const result = fields({ Owner: owner, Buckets: buckets, ContinuationToken: next, Prefix: prefix })
  return { xml: resultDocument('ListAllMyBucketsResult', result) }
}

export async function createBucket(call: S3Call): Promise<Reply> {
  const { served, grant, signal, request } = call
  const configuration = await readDocument(call.body(), 'CreateBucketConfiguration')
  for (const { name } of childrenOf(configuration)) {
    if (name !== 'LocationConstraint') throw notImplemented(`a bucket with ${name}`)
  }

  const hasLock = isSet(request.headers, 'x-amz-bucket-object-lock-enabled')
  if (hasLock && grant.isAppendOnly) throw new S3Error('AccessDenied', 'an append-only key cannot enable Object Lock')

  const successReply = { headers: { location: request.hostBucket ? `/${request.hostBucket}` : request.rawPath } }
  // Look for an existing folder before validating the name. rclone sends CreateBucket before it uploads, and that
  // must work even for a folder whose name is not a valid bucket name.
  if (!(await bucketExists(call))) {
    requireBucketName(request.bucket)
    await served.create(grant, request.bucket, { signal })
    if (hasLock) await lockNewBucket(call)
    return successReply
  }

  if (hasLock) await requireExistingLock(call)

  // For an existing bucket, Amazon returns success in us-east-1 and an error in all other regions.
  if ((call.region ?? defaultRegion) === defaultRegion) return successReply
  throw new S3Error('BucketAlreadyOwnedByYou', 'the bucket exists already')
}

/** Throws if the key may not write to the bucket. */
async function bucketExists({ served, grant, signal, request }: S3Call): Promise<boolean> {
  try {
    await served.open(grant, request.bucket, 'write', { signal })
    return true
  } catch (error) {
    if (codeOf(error) === 'FOLDER_UNKNOWN') return false
    throw error
  }
}

async function requireExistingLock(call: S3Call): Promise<void> {
  const bucket = await call.bucket('write')
  const settings = await bucket.settings()
  if (!settings.hasLock)
    throw new S3Error(
      'BucketAlreadyOwnedByYou',
      'the bucket exists without Object Lock; PutObjectLockConfiguration enables it',
    )
}

async function lockNewBucket(call: S3Call): Promise<void> {
  try {
    const bucket = await call.bucket('write')
    await bucket.configure({ versioning: 'Enabled', hasLock: true })
  } catch (error) {
    // Undo the creation. If that fails too, a retry gets the error that the bucket exists without Object Lock.
    await deleteBucket(call).catch(keepFirstError)
    throw error
  }
}

function requireBucketName(name: string): void {
  const isDnsName = name.split('.').every((label) => /^[a-z0-9]([a-z0-9-]*[a-z0-9])?$/.test(label))
  const hasValidLength = name.length >= 3 && name.length <= 63
  const isIpAddress = /^\d+(\.\d+){3}$/.test(name)

  if (!hasValidLength || !isDnsName || isIpAddress)
    throw new S3Error(
      'InvalidBucketName',
      'the name of a new bucket must be a DNS name of 3 to 63 lowercase characters',
    )
}

export async function deleteBucket(call: S3Call): Promise<Reply> {
  const { served, grant, signal, request } = call
  const bucket = await call.bucket('write')

  const firstItemQuery = { prefix: '', delimiter: '', after: '', limit: 1 }
  const objects = await bucket.list(firstItemQuery)
  if (objects.items.length > 0) throw new S3Error('BucketNotEmpty', 'the bucket is not empty')

  const { versioning } = await bucket.settings()
  if (versioning) {
    const versions = await bucket.versions(firstItemQuery)
    if (versions.items.length > 0)
      throw new S3Error('BucketNotEmpty', 'the bucket still has versions or delete markers')
  }

  await served.remove(grant, request.bucket, { signal })
  // Abort the unfinished uploads. Failures are ignored, because the upload then has just ended, or will expire later.
  await Promise.allSettled(call.uploads.list(bucket.folder).map((upload) => call.uploads.abort(upload)))
  return { status: 204 }
}

export async function headBucket(call: S3Call): Promise<Reply> {
  await call.bucket('read')
  return { headers: { 'x-amz-bucket-region': call.region ?? defaultRegion } }
}

/** A bucket is in whichever region the client signs for. */
export async function getLocation(call: S3Call): Promise<Reply> {
  await call.bucket('read')
  return { xml: resultDocument('LocationConstraint', call.region !== defaultRegion && call.region) }
}

export function deleteDocument(name: DocumentName): (call: S3Call) => Promise<Reply> {
  return async (call) => {
    const bucket = await call.bucket('write')
    await bucket.setDocument(name, undefined)
    return { status: 204 }
  }
}

export async function getBucketAcl(call: S3Call): Promise<Reply> {
  await call.bucket('read')
  return privateAcl
}

export async function putBucketAcl(call: S3Call): Promise<Reply> {
  await call.bucket('write')
  return await acceptPrivateAcl(call)
}
