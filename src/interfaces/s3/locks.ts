// Object Lock in XML and headers. The bucket decides what a lock allows.

import type { Annotations, BucketSettings, ObjectInfo } from '../../peer/buckets/objects.ts'
import type { XmlElement } from '../http/xml.ts'
import type { Reply, S3Call } from './call.ts'
import { Children, dateOf, fields, malformedXml, readSettings, resultDocument, timeOf } from './documents.ts'
import { S3Error } from './errors.ts'
import { s3Limits } from './limits.ts'
import { annotate, requestedObject } from './versions.ts'

export const lockModes = ['GOVERNANCE', 'COMPLIANCE'] as const
export const holdStates = ['ON', 'OFF'] as const
const modeHeader = 'x-amz-object-lock-mode'
const untilHeader = 'x-amz-object-lock-retain-until-date'
const holdHeader = 'x-amz-object-lock-legal-hold'

export async function getLockConfiguration(call: S3Call): Promise<Reply> {
  const bucket = await call.bucket('read')
  const { hasLock, defaultRetention: period } = await bucket.settings()
  if (!hasLock) throw new S3Error('ObjectLockConfigurationNotFoundError', 'the bucket does not have Object Lock')

  const rule = period && fields({ DefaultRetention: fields({ Mode: period.mode, [period.unit]: period.count }) })
  return { xml: resultDocument('ObjectLockConfiguration', fields({ ObjectLockEnabled: 'Enabled', Rule: rule })) }
}

export async function putLockConfiguration(call: S3Call): Promise<Reply> {
  const bucket = await call.bucket('write')
  const defaultRetention = defaultRetentionIn(await readSettings(call.body(), 'ObjectLockConfiguration'))
  await bucket.configure({ hasLock: true, defaultRetention })
  return {}
}

export function defaultRetentionIn(document: XmlElement): BucketSettings['defaultRetention'] {
  const given = new Children(document, 'ObjectLockEnabled Rule')
  given.word('ObjectLockEnabled', ['Enabled'])
  const rule = given.group('Rule', 'DefaultRetention')
  if (!rule) return undefined

  const period = rule.group('DefaultRetention', 'Mode Days Years')
  if (!period || period.has('Days') === period.has('Years'))
    throw malformedXml('DefaultRetention needs either Days or Years')

  const unit = period.has('Days') ? 'Days' : 'Years'
  const mode = period.word('Mode', lockModes)
  const count = period.integer(unit)!
  if (count < 1 || count > s3Limits.retentionMax[unit])
    throw new S3Error('InvalidRetentionPeriod', `${unit} must be between 1 and ${s3Limits.retentionMax[unit]}`)

  return { mode, unit, count }
}

export async function getRetention(call: S3Call): Promise<Reply> {
  const { retention } = await lockableObject(call)
  if (!retention) throw new S3Error('NoSuchObjectLockConfiguration', 'the version has no retention period')

  const until = dateOf(retention.untilMs).toISOString()
  return { xml: resultDocument('Retention', fields({ Mode: retention.mode, RetainUntilDate: until })) }
}

export async function putRetention(call: S3Call): Promise<Reply> {
  const bucket = await call.bucket('write')
  const retention = retentionIn(await readSettings(call.body(), 'Retention'))
  return await annotate(call, bucket, { retention })
}

/** Returns null for an empty `Retention` element, which asks to remove the retention. */
export function retentionIn(document: XmlElement): Annotations['retention'] {
  const given = new Children(document, 'Mode RetainUntilDate')
  if (given.size === 0) return null

  const untilMs = timeOf(given.text('RetainUntilDate') ?? '')
  if (untilMs === undefined) throw malformedXml('RetainUntilDate must be a time in ISO 8601')
  return { mode: given.word('Mode', lockModes), untilMs }
}

export async function getLegalHold(call: S3Call): Promise<Reply> {
  const { hold } = await lockableObject(call)
  if (!hold) throw new S3Error('NoSuchObjectLockConfiguration', 'the version has never had a legal hold')
  return { xml: resultDocument('LegalHold', fields({ Status: hold })) }
}

export async function putLegalHold(call: S3Call): Promise<Reply> {
  const bucket = await call.bucket('write')
  const given = new Children(await readSettings(call.body(), 'LegalHold'), 'Status')
  return await annotate(call, bucket, { hold: given.word('Status', holdStates) })
}

async function lockableObject(call: S3Call): Promise<ObjectInfo> {
  const [object, bucket] = await requestedObject(call)
  const { hasLock } = await bucket.settings()
  if (!hasLock) throw new S3Error('InvalidRequest', 'the bucket does not have Object Lock')
  return object
}

export interface RequestedLock {
  retention: NonNullable<Annotations['retention']> | undefined
  hold: Annotations['hold']
}

export function requestedLock(headers: ReadonlyMap<string, string>): RequestedLock {
  const hold = holdStates.find((state) => state === headers.get(holdHeader))
  if (!hold && headers.has(holdHeader)) throw new S3Error('InvalidArgument', `${holdHeader} must be ON or OFF`)
  if (!headers.has(modeHeader) && !headers.has(untilHeader)) return { retention: undefined, hold }

  const mode = lockModes.find((known) => known === headers.get(modeHeader))
  if (!mode) throw new S3Error('InvalidArgument', `${modeHeader} must be GOVERNANCE or COMPLIANCE`)
  const untilMs = timeOf(headers.get(untilHeader) ?? '')
  if (untilMs === undefined) throw new S3Error('InvalidArgument', `${untilHeader} must be a time in ISO 8601`)

  return { retention: { mode, untilMs }, hold }
}

export function lockHeaders({ retention, hold }: Annotations): Reply['headers'] {
  const until = retention ? dateOf(retention.untilMs).toISOString() : undefined
  return { [modeHeader]: retention?.mode, [untilHeader]: until, [holdHeader]: hold }
}
