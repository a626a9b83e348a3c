// A bucket's versioning state, and finding or annotating the version that a request names.
import type { Annotations, Bucket, DeleteMarker, ObjectInfo, Use } from '../../peer/buckets/objects.ts'
import type { Reply, S3Call } from './call.ts'
import { Children, fields, readSettings, resultDocument } from './documents.ts'
import { noSuchKey, notImplemented, S3Error } from './errors.ts'
import { isSet } from './request.ts'

export async function getVersioning(call: S3Call): Promise<Reply> {
  const bucket = await call.bucket('read')
  const { versioning } = await bucket.settings()
  return { xml: resultDocument('VersioningConfiguration', fields({ Status: versioning })) }
}

export async function putVersioning(call: S3Call): Promise<Reply> {
  const bucket = await call.bucket('write')
  const given = new Children(await readSettings(call.body(), 'VersioningConfiguration'), 'Status MfaDelete')
  const mfaDelete = given.text('MfaDelete') ?? 'Disabled'
  if (mfaDelete !== 'Disabled') throw notImplemented('MFA delete')

  await bucket.configure({ versioning: given.word('Status', ['Enabled', 'Suspended']) })
  return {}
}

export function versionIdOf(text: string | undefined): string | undefined {
  if (text !== undefined && !/^[\w-]{1,256}$/.test(text)) throw new S3Error('InvalidArgument', 'invalid version ID')
  return text
}

export async function findObject(bucket: Bucket, key: string, version: string | undefined): Promise<ObjectInfo> {
  const found = await bucket.head(key, versionIdOf(version))
  return await requireObject(bucket, found, version)
}

export async function requestedObject(call: S3Call, use: Use = 'read'): Promise<[ObjectInfo, Bucket]> {
  const bucket = await call.bucket(use)
  const object = await findObject(bucket, call.request.key, call.request.query.get('versionId'))
  return [object, bucket]
}

export async function annotate(call: S3Call, bucket: Bucket, annotations: Annotations): Promise<Reply> {
  const { key, query } = call.request
  const versionId = versionIdOf(query.get('versionId'))

  const found = await bucket.annotate({ key, versionId, bypasses: asksToBypass(call), ...annotations })
  const object = await requireObject(bucket, found, versionId)
  return { headers: versionHeaders(object) }
}

export const asksToBypass = ({ request }: S3Call): boolean =>
  isSet(request.headers, 'x-amz-bypass-governance-retention')

export function versionHeaders(version: ObjectInfo | DeleteMarker): Record<string, string> {
  return {
    'x-amz-version-id': version.versionId,
    ...('isDeleteMarker' in version && { 'x-amz-delete-marker': 'true' }),
  }
}

async function requireObject(
  bucket: Bucket,
  found: ObjectInfo | DeleteMarker | undefined,
  versionId: string | undefined,
): Promise<ObjectInfo> {
  if (found && !('isDeleteMarker' in found)) return found

  // Without versioning, the version ID `null` means the current object, so report the key as missing.
  const meansCurrent = versionId === undefined || (versionId === 'null' && !(await bucket.settings()).versioning)
  if (meansCurrent) throw noSuchKey(found && versionHeaders(found))

  if (!found) throw new S3Error('NoSuchVersion', 'the version does not exist, or has expired')
  throw new S3Error('MethodNotAllowed', 'the version is a delete marker', versionHeaders(found))
}
