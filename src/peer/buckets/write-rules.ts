// Checks and conversions for the writes of buckets.ts. A *lock* is an object's retention period or legal hold.
import { sameBytes } from '../../base/bytes.ts'
import { bucketLimits } from '../../folders/bucket/limits.ts'
import type { KeyVersion } from '../../folders/bucket/version-type.ts'
import type { Change } from '../../folders/commits/changes.ts'
import { requireOutsideRules } from '../../folders/ignore/protection.ts'
import { fileTimeOf } from '../../folders/map/dates.ts'
import { pathOfKey } from '../../folders/objects/keys.ts'
import { requireDepth } from '../../folders/state/move.ts'
import { NodeError } from '../home/errors.ts'
import type { Annotations, BucketSettings, Ingested, ObjectInfo, ObjectWrite } from './objects.ts'

export function fileItemOf({ content, extension, mtimeMs }: NonNullable<ObjectWrite['object']>) {
  const { cid, sizeBytes, dagBytes } = content
  return { type: 'file' as const, cid, sizeBytes, dagBytes, mode: 0o644, extension, mtimeMs: fileTimeOf(mtimeMs) }
}

export function requireKey(key: string, content: Change['content']): void {
  if (key === '' || Buffer.byteLength(key) > bucketLimits.keyBytesMax || !key.isWellFormed())
    throw new NodeError(
      'REQUEST_INVALID',
      `an object key must have between 1 and ${bucketLimits.keyBytesMax} bytes of UTF-8`,
    )

  const names = pathOfKey(key)
  requireOutsideRules(names)
  if (content) requireDepth(names.length)
}

export function hasContentOf(
  version: KeyVersion,
  { cid, extension }: Pick<Ingested, 'cid'> & { extension: Uint8Array },
): boolean {
  return version.content.cid.equals(cid) && hasExtensionOf(version, { extension })
}

export function hasExtensionOf(
  version: Pick<ObjectInfo, 'extension'>,
  { extension }: { extension: Uint8Array },
): boolean {
  return version.extension !== undefined && sameBytes(version.extension, extension)
}

/** True if the version is locked at least as the request asks. */
export function hasLocksOf(version: KeyVersion, { retention, hold }: Annotations): boolean {
  const own = version.retention
  const isRetained = !retention || (own?.mode === retention.mode && own.untilMs >= retention.untilMs)
  return isRetained && (hold !== 'ON' || version.hold === 'ON')
}

export const hasLock = ({ retention, hold }: Annotations): boolean => retention !== undefined || hold !== undefined

export function requireLockEnabled(settings: BucketSettings, annotations: Annotations): void {
  if (hasLock(annotations) && !settings.hasLock)
    throw new NodeError('REQUEST_INVALID', 'Object Lock is not enabled for this bucket')
}
