// Lifecycle rules in XML, and the header that announces an expiry. Rules with unsupported actions are refused.
import { hash } from 'node:crypto'
import { dayMs } from '../../base/quantities.ts'
import { decoded, lifecycleRules } from '../../folders/bucket/formats.ts'
import { bucketLimits } from '../../folders/bucket/limits.ts'
import type { Bucket, LifecycleRule, ObjectInfo } from '../../peer/buckets/objects.ts'
import { element, type Markup, type XmlElement } from '../http/xml.ts'
import type { Reply, S3Call } from './call.ts'
import { Children, dateOf, fields, malformedXml, readSettings, resultDocument, timeOf } from './documents.ts'
import { notImplemented, S3Error } from './errors.ts'
import { s3Limits } from './limits.ts'
import { checkedKey, encodeComponent } from './request.ts'
import { tagElements, tagsIn } from './tags.ts'

const conditionNames = 'Prefix Tag ObjectSizeGreaterThan ObjectSizeLessThan'
const actionNames = ['Expiration', 'NoncurrentVersionExpiration', 'AbortIncompleteMultipartUpload']
const transitionNames = ['Transition', 'NoncurrentVersionTransition']
const ruleNames = ['ID Status Prefix Filter', ...actionNames, ...transitionNames].join(' ')
const invalid = (why: string): S3Error => new S3Error('InvalidArgument', why)

export async function getLifecycle(call: S3Call): Promise<Reply> {
  const bucket = await call.bucket('read')
  const rules = decoded(lifecycleRules, await bucket.document('lifecycle'))
  if (!rules) throw new S3Error('NoSuchLifecycleConfiguration', 'the bucket has no lifecycle rules')
  return { xml: lifecycleDocument(rules) }
}

export async function putLifecycle(call: S3Call): Promise<Reply> {
  const bucket = await call.bucket('write')
  const rules = lifecycleRulesIn(await readSettings(call.body(), 'LifecycleConfiguration'))
  await bucket.setDocument('lifecycle', lifecycleRules.encode(rules))
  return {}
}

/** `object` must be the current version. */
export async function expiryHeader(bucket: Bucket, object: ObjectInfo): Promise<Reply['headers']> {
  const expiry = await bucket.expiryOf(object)
  if (!expiry) return undefined

  const date = dateOf(expiry.atMs).toUTCString()
  const id = encodeComponent(expiry.ruleId)
  return { 'x-amz-expiration': `expiry-date="${date}", rule-id="${id}"` }
}

export function lifecycleRulesIn(document: XmlElement): LifecycleRule[] {
  const ruleElements = new Children(document, 'Rule').groups('Rule', ruleNames)
  if (ruleElements.length < 1 || ruleElements.length > bucketLimits.rulesMax)
    throw malformedXml(`a configuration must have between 1 and ${bucketLimits.rulesMax} lifecycle rules`)

  const rules = ruleElements.map(ruleOf)
  if (new Set(rules.map(({ id }) => id)).size < rules.length) throw invalid('two rules have the same ID')
  return rules
}

function ruleOf(ruleXml: Children, position: number): LifecycleRule {
  const isEnabled = ruleXml.word('Status', ['Enabled', 'Disabled']) === 'Enabled'
  if (transitionNames.some((name) => ruleXml.has(name))) throw notImplemented('a transition to another storage class')
  if (!actionNames.some((name) => ruleXml.has(name))) throw new S3Error('InvalidRequest', 'a rule needs an action')

  const noncurrent = ruleXml.group('NoncurrentVersionExpiration', 'NoncurrentDays NewerNoncurrentVersions')
  const abort = ruleXml.group('AbortIncompleteMultipartUpload', 'DaysAfterInitiation')
  const rule = {
    isEnabled,
    ...filterOf(ruleXml),
    ...expirationOf(ruleXml.group('Expiration', 'Days Date ExpiredObjectDeleteMarker')),
    ...noncurrentExpirationOf(noncurrent),
    abortUploadDays: abort && positiveInteger(abort, 'DaysAfterInitiation'),
  }

  const hasSizeFilter = rule.sizeAbove !== undefined || rule.sizeBelow !== undefined
  const needsObject = rule.tags.length > 0 || hasSizeFilter
  if (needsObject && (abort || rule.expiresLoneMarkers))
    throw new S3Error('InvalidRequest', 'uploads and delete markers cannot be selected by tags or size')

  // A rule without an ID gets one that is derived from its position and content.
  const id = ruleXml.text('ID') || hash('sha256', JSON.stringify([position, rule])).slice(0, 20)
  if (id.length > s3Limits.ruleIdCharactersMax)
    throw invalid(`the ID of a rule can have at most ${s3Limits.ruleIdCharactersMax} characters`)
  return { id, ...rule }
}

/** When versions that have been replaced expire, and how many of them are kept regardless. */
function noncurrentExpirationOf(xml: Children | undefined): Pick<LifecycleRule, 'noncurrentDays' | 'noncurrentKept'> {
  if (!xml) return { noncurrentDays: undefined, noncurrentKept: undefined }

  const noncurrentDays = positiveInteger(xml, 'NoncurrentDays')
  if (!xml.has('NewerNoncurrentVersions')) return { noncurrentDays, noncurrentKept: undefined }
  return { noncurrentDays, noncurrentKept: positiveInteger(xml, 'NewerNoncurrentVersions') }
}

function filterOf(rule: Children): Pick<LifecycleRule, 'isUnfiltered' | 'prefix' | 'tags' | 'sizeAbove' | 'sizeBelow'> {
  const filter = rule.group('Filter', `And ${conditionNames}`)
  if (rule.has('Prefix') === rule.has('Filter')) throw malformedXml('a rule needs either a Filter or a Prefix')
  if (filter?.has('And') && filter.size > 1)
    throw malformedXml('a Filter with And must have all its conditions inside the And')

  // The conditions are inside `And`, directly inside `Filter`, or (a `Prefix` only) directly inside the rule.
  const conditions = filter?.group('And', conditionNames) ?? filter ?? rule
  const sizeAbove = conditions.integer('ObjectSizeGreaterThan')
  const sizeBelow = conditions.integer('ObjectSizeLessThan')
  const lowerBound = sizeAbove ?? 0
  const upperBound = sizeBelow ?? Infinity
  if (lowerBound < 0 || upperBound <= lowerBound)
    throw invalid('ObjectSizeGreaterThan must be at least 0, and below ObjectSizeLessThan')

  const prefix = conditions.text('Prefix')
  return { isUnfiltered: !filter, prefix: prefix && checkedKey(prefix), tags: tagsIn(conditions), sizeAbove, sizeBelow }
}

function expirationOf(
  expirationXml: Children | undefined,
): Pick<LifecycleRule, 'expireDays' | 'expireAtMs' | 'expiresLoneMarkers'> {
  const none = { expireDays: undefined, expireAtMs: undefined, expiresLoneMarkers: false }
  if (!expirationXml) return none

  const marker = 'ExpiredObjectDeleteMarker'
  const expiresLoneMarkers = expirationXml.has(marker) && expirationXml.word(marker, ['true', 'false']) === 'true'
  const triggerCount = [expirationXml.has('Days'), expirationXml.has('Date'), expiresLoneMarkers].filter(Boolean).length
  if (expirationXml.size === 0 || triggerCount > 1)
    throw malformedXml(`Expiration needs one of Days, Date and ${marker}`)

  if (expirationXml.has('Days')) return { ...none, expireDays: positiveInteger(expirationXml, 'Days') }
  if (!expirationXml.has('Date')) return { ...none, expiresLoneMarkers }

  const expireAtMs = timeOf(expirationXml.text('Date')!)
  if (expireAtMs === undefined || expireAtMs % dayMs !== 0) throw invalid('Date must be midnight UTC, in ISO 8601')
  return { ...none, expireAtMs }
}

function positiveInteger(parent: Children, name: string): number {
  const number = parent.integer(name)
  if (number === undefined) throw malformedXml(`${name} is missing`)
  if (number < 1 || number >= 2 ** 31) throw invalid(`${name} must be a positive 32-bit integer`)
  return number
}

export function lifecycleDocument(rules: readonly LifecycleRule[]): Markup {
  return resultDocument('LifecycleConfiguration', rules.map(describeRule))
}

function describeRule(rule: LifecycleRule): Markup {
  const { expireDays, expireAtMs, noncurrentDays, noncurrentKept, abortUploadDays } = rule
  const expiration = fields({
    Days: expireDays,
    Date: expireAtMs === undefined ? undefined : dateOf(expireAtMs).toISOString(),
    ExpiredObjectDeleteMarker: loneMarkersValueOf(rule),
  })

  return element('Rule', [
    element('ID', rule.id),
    describeFilter(rule),
    fields({
      Status: rule.isEnabled ? 'Enabled' : 'Disabled',
      Expiration: expiration.length > 0 ? expiration : undefined,
      NoncurrentVersionExpiration:
        noncurrentDays && fields({ NoncurrentDays: noncurrentDays, NewerNoncurrentVersions: noncurrentKept }),
      AbortIncompleteMultipartUpload: abortUploadDays && fields({ DaysAfterInitiation: abortUploadDays }),
    }),
  ])
}

/** Every rule needs an action. So `false` is written if the rule has no other one, and is left out otherwise. */
function loneMarkersValueOf(rule: LifecycleRule): boolean | undefined {
  if (rule.expiresLoneMarkers) return true

  const otherActions = [rule.expireDays, rule.expireAtMs, rule.noncurrentDays, rule.abortUploadDays]
  return otherActions.some((action) => action !== undefined) ? undefined : false
}

function describeFilter(rule: LifecycleRule): Markup | Markup[] {
  const conditions = [
    ...fields({ Prefix: rule.prefix, ObjectSizeGreaterThan: rule.sizeAbove, ObjectSizeLessThan: rule.sizeBelow }),
    ...tagElements(rule.tags),
  ]

  if (rule.isUnfiltered) return conditions
  if (conditions.length > 1) return element('Filter', element('And', conditions))
  return element('Filter', conditions)
}
