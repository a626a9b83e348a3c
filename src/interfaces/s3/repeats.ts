// Recognizes a client's own retry of a conditional write. An earlier attempt may have taken effect although the client
// got an error or no reply, and the retry would then fail its condition on the result of that attempt.
//
// The AWS SDKs send one random invocation ID with all attempts of a call. The *call ID* is derived from it and is
// committed with the write, so every member knows it. Equal content alone is never taken for a retry.
import { hash } from 'node:crypto'
import type { Bucket, ObjectInfo } from '../../peer/buckets/objects.ts'
import { type Attributes, attributesOf } from './attributes.ts'
import type { S3Call } from './call.ts'
import { s3Limits } from './limits.ts'

const conditionHeaders = [
  'if-match',
  'if-none-match',
  'x-amz-copy-source-if-match',
  'x-amz-copy-source-if-none-match',
  'x-amz-copy-source-if-modified-since',
  'x-amz-copy-source-if-unmodified-since',
]

/**
 * The call ID for the write of one object or version, `target`. `conditions` are those that the request states outside
 * the usual headers. Undefined if the write is unconditional, or the client sent no invocation ID.
 */
export function callIdOf(
  { request, grant }: S3Call,
  target: string,
  conditions: readonly (string | undefined)[] = [],
): Uint8Array | undefined {
  const { headers } = request
  const invocation = headers.get('amz-sdk-invocation-id')
  const allConditions = [...conditionHeaders.map((name) => headers.get(name)), ...conditions]
  if (!invocation || allConditions.every((condition) => condition === undefined)) return undefined

  const call = [grant.id, invocation, target, headers.get('x-amz-copy-source'), allConditions]
  return hash('sha256', JSON.stringify(call), 'buffer').subarray(0, s3Limits.callIdBytes)
}

/** The recent version of a key that an earlier attempt has written. A later write may have replaced it. */
export async function earlierResult(
  bucket: Bucket,
  key: string,
  isOwn: (attributes: Attributes) => boolean,
): Promise<ObjectInfo | undefined> {
  return await bucket.findRecent(key, (object) => isOwn(attributesOf(object)))
}
