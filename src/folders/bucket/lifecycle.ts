// When the lifecycle rules of a bucket delete a version or abort an upload. As at Amazon, a number of days ends at the
// next midnight in UTC, and of several rules the earliest applies. Pure.

import { dayMs } from '../../base/quantities.ts'
import type { LifecycleRule, Tags } from './formats.ts'
import type { Span } from './lock-rules.ts'

export interface Candidate {
  key: string
  sizeBytes: number
  tags: Tags
  isMarker: boolean
  writtenMs: number
  noncurrentMs: number | undefined
  /** How many versions of the key are newer. */
  rank: number
  isOnlyVersion: boolean
}

export type Expiry = Span & { ruleId: string }

export function expiryOf(rules: readonly LifecycleRule[], candidate: Candidate): Expiry | undefined {
  return earliest(rules, (rule) => (applies(rule, candidate) ? spanOf(rule, candidate) : undefined))
}

export function uploadExpiryOf(
  rules: readonly LifecycleRule[],
  { key, createdMs }: { key: string; createdMs: number },
): Expiry | undefined {
  return earliest(rules, ({ prefix = '', abortUploadDays }) =>
    key.startsWith(prefix) ? daysAfter(createdMs, abortUploadDays) : undefined,
  )
}

function earliest(
  rules: readonly LifecycleRule[],
  spanFor: (rule: LifecycleRule) => Span | undefined,
): Expiry | undefined {
  let first: Expiry | undefined
  for (const rule of rules) {
    if (!rule.isEnabled) continue
    const span = spanFor(rule)
    if (!span) continue

    if (!first || span.untilMs < first.untilMs) first = { ...span, ruleId: rule.id }
  }
  return first
}

function applies(rule: LifecycleRule, candidate: Candidate): boolean {
  const { prefix = '', tags, sizeAbove = -1, sizeBelow = Number.POSITIVE_INFINITY } = rule
  const hasSize = candidate.sizeBytes > sizeAbove && candidate.sizeBytes < sizeBelow
  const hasTag = ({ name, value }: Tags[number]): boolean =>
    candidate.tags.some((tag) => tag.name === name && tag.value === value)

  return candidate.key.startsWith(prefix) && hasSize && tags.every(hasTag)
}

function spanOf(
  rule: LifecycleRule,
  { rank, isMarker, isOnlyVersion, writtenMs, noncurrentMs }: Candidate,
): Span | undefined {
  const isNoncurrent = rank > 0
  if (isNoncurrent) {
    const isKept = rank <= (rule.noncurrentKept ?? 0)
    return isKept ? undefined : daysAfter(noncurrentMs, rule.noncurrentDays)
  }

  // Deleting a current delete marker that has older versions could bring an object back.
  if (isMarker && !isOnlyVersion) return undefined
  if (isMarker && rule.expiresLoneMarkers) return { sinceMs: writtenMs, untilMs: writtenMs }

  if (rule.expireAtMs === undefined) return daysAfter(writtenMs, rule.expireDays)
  return { sinceMs: Math.min(writtenMs, rule.expireAtMs), untilMs: rule.expireAtMs }
}

function daysAfter(sinceMs: number | undefined, days: number | undefined): Span | undefined {
  if (sinceMs === undefined || days === undefined) return undefined
  return { sinceMs, untilMs: (Math.ceil(sinceMs / dayMs) + days) * dayMs }
}
