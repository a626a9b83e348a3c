// What Object Lock allows a request to do with a version, and with the bucket's settings. Pure.
// Holders enforce locks independently, to protect against machines that do not follow these rules.
import * as historyAdvice from '../../advice/history.ts'
import { dayMs } from '../../base/quantities.ts'
import { advise } from '../../base/suggestions.ts'
import { FoldersError } from '../errors.ts'
import type { BucketSettings, Retention } from './formats.ts'
import type { Annotated } from './key-versions.ts'

export type Span = Pick<Retention, 'sinceMs' | 'untilMs'>

export interface LockContext {
  nowMs: number
  /** The longest lock that this machine accepts. */
  maxMs: number
  /** True if the period is over. False as long as it may only seem over because the clock is wrong. */
  hasPassed(span: Span): boolean
  isAdmin: boolean
  /** The request asks to bypass governance mode. */
  bypasses: boolean
}

/** What can change about a version. */
export interface Annotations {
  readonly tags?: Annotated['tags'] | undefined
  /** Null removes the retention. */
  readonly retention?: Omit<Retention, 'sinceMs'> | null | undefined
  readonly hold?: Annotated['hold']
}

export const unannotated: Annotated = { tags: [], retention: undefined, hold: undefined }

/** Why a version cannot be deleted; undefined if it can. */
export function protectionOf({ retention, hold }: Annotated, context: LockContext): string | undefined {
  if (hold === 'ON') return "the version is under a legal hold, which only an admin's key can lift"
  if (!retention || context.hasPassed(retention)) return undefined

  const isGovernance = retention.mode === 'GOVERNANCE'
  if (isGovernance && context.isAdmin && context.bypasses) return undefined

  const doubt = retention.untilMs <= context.nowMs ? ', and this machine has not seen that much time pass yet' : ''
  const who = isGovernance ? "only an admin's key can bypass governance mode" : 'nobody can bypass compliance mode'
  return `the version is locked until ${new Date(retention.untilMs).toJSON()}${doubt}; ${who}`
}

/** Applies changed annotations to a version, if Object Lock allows that. Throws LOCKED and LOCK_INVALID. */
export function annotated<T extends Annotated>(
  before: T,
  { tags = before.tags, hold = before.hold, retention }: Annotations,
  context: LockContext,
): T {
  const liftsHold = before.hold === 'ON' && hold !== 'ON'
  if (liftsHold && !context.isAdmin) throw new FoldersError('LOCKED', protectionOf(before, context)!)

  if (retention === undefined) return { ...before, tags, hold }
  return { ...before, tags, hold, retention: changedRetention(before, retention, context) }
}

/**
 * The retention that results from a request, in which null asks to remove it. A lock may always be extended in the same
 * mode. Any other change needs the same right as deleting the version, except that a legal hold does not matter.
 */
function changedRetention(
  before: Annotated,
  requested: Omit<Retention, 'sinceMs'> | null,
  context: LockContext,
): Retention | undefined {
  if (!requested) {
    requireUnlocked(before, context)
    return undefined
  }

  const { mode, untilMs } = requested
  requirePeriod(untilMs - context.nowMs, context)

  const old = before.retention
  if (old?.mode === mode && untilMs === old.untilMs) return old

  if (old?.mode === mode && untilMs > old.untilMs) {
    // If the old lock may only seem over because the clock has jumped ahead, keep its start time. Otherwise a short
    // extension would end a lock that has most of its period left.
    const sinceMs = onlySeemsOver(old, context) ? old.sinceMs : context.nowMs
    return { mode, sinceMs, untilMs }
  }

  requireUnlocked(before, context)
  return { mode, sinceMs: context.nowMs, untilMs }
}

function requireUnlocked(version: Annotated, context: LockContext): void {
  const why = protectionOf({ ...version, hold: undefined }, context)
  if (why) throw new FoldersError('LOCKED', why)
}

function onlySeemsOver(span: Span, context: LockContext): boolean {
  return span.untilMs <= context.nowMs && !context.hasPassed(span)
}

/** The annotations of a new version, with the bucket's default retention unless the request gives its own. */
export function withDefault({ defaultRetention }: BucketSettings, given: Annotations, context: LockContext): Annotated {
  const own = annotated(unannotated, given, context)
  if (own.retention || !defaultRetention) return own

  const untilMs = endOf(defaultRetention, context.nowMs)
  return { ...own, retention: { mode: defaultRetention.mode, sinceMs: context.nowMs, untilMs } }
}

/** Validates a change of the bucket's settings and returns the result. Throws BUCKET_STATE and LOCK_INVALID. */
export function configured(
  before: BucketSettings,
  change: Partial<BucketSettings>,
  context: LockContext,
): BucketSettings {
  const hasLock = before.hasLock || change.hasLock === true
  const after = { ...before, ...change, versioning: change.versioning ?? before.versioning, hasLock }

  const isConsistent = hasLock ? after.versioning === 'Enabled' : !after.defaultRetention
  if (!isConsistent)
    throw new FoldersError('BUCKET_STATE', 'a bucket with Object Lock must always have versioning enabled')

  if (change.defaultRetention) {
    const untilMs = endOf(change.defaultRetention, context.nowMs)
    requirePeriod(untilMs - context.nowMs, context)
  }
  return after
}

function endOf({ unit, count }: NonNullable<BucketSettings['defaultRetention']>, nowMs: number): number {
  if (unit === 'Days') return nowMs + count * dayMs

  const date = new Date(nowMs)
  return date.setUTCFullYear(date.getUTCFullYear() + count)
}

function requirePeriod(periodMs: number, { maxMs }: LockContext): void {
  if (periodMs <= 0) throw new FoldersError('LOCK_INVALID', 'a lock must end in the future')

  // False for NaN, which results from a date beyond the range of `Date`.
  const isWithinLimit = periodMs <= maxMs
  if (isWithinLimit) return

  const days = Math.floor(maxMs / dayMs)
  throw new FoldersError(
    'LOCK_INVALID',
    advise`this machine accepts locks of at most ${days} days; ${historyAdvice.raiseLockLimit}`,
  )
}
