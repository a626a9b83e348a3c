// What Object Lock allows a request to do with a version, and with the bucket's settings. Pure.
// The holders enforce locks apart from this, against machines that do not follow these rules.
import { FoldersError } from '../errors.ts'
import type { BucketSettings, Retention } from './formats.ts'
import type { Annotated } from './key-versions.ts'
import { dayMs } from './limits.ts'

export type Span = Pick<Retention, 'sinceMs' | 'untilMs'>

export interface Asker {
  nowMs: number
  /** The longest lock that this machine accepts. */
  maxMs: number
  /** False while a wrong clock could be the reason. */
  hasPassed(span: Span): boolean
  isAdmin: boolean
  /** It asks to bypass governance mode. */
  bypasses: boolean
}

/** What can change about a version. */
export interface Annotations {
  readonly tags?: Annotated['tags'] | undefined
  /** Null takes it away. */
  readonly retention?: Omit<Retention, 'sinceMs'> | null | undefined
  readonly hold?: Annotated['hold']
}

export const unannotated: Annotated = { tags: [], retention: undefined, hold: undefined }

/** Why a version cannot be deleted; undefined if it can. */
export function protectionOf({ retention, hold }: Annotated, asker: Asker): string | undefined {
  if (hold === 'ON') return "the version is under a legal hold, which only an admin's key can lift"
  if (!retention || asker.hasPassed(retention)) return undefined
  const isGovernance = retention.mode === 'GOVERNANCE'
  if (isGovernance && asker.isAdmin && asker.bypasses) return undefined
  const doubt = retention.untilMs <= asker.nowMs ? ', and this machine has not seen that much time pass yet' : ''
  const who = isGovernance ? "only an admin's key can bypass governance mode" : 'nobody can bypass compliance mode'
  return `the version is locked until ${new Date(retention.untilMs).toJSON()}${doubt}; ${who}`
}

/** Throws LOCKED and LOCK_INVALID. */
export function annotated<T extends Annotated>(
  before: T,
  { tags = before.tags, hold = before.hold, retention }: Annotations,
  asker: Asker,
): T {
  if (before.hold === 'ON' && hold !== 'ON' && !asker.isAdmin)
    throw new FoldersError('LOCKED', protectionOf(before, asker)!)
  const old = before.retention
  const addedMs = retention && retention.mode === old?.mode ? retention.untilMs - old.untilMs : -1
  if (retention) requirePeriod(retention.untilMs - asker.nowMs, asker)
  if (retention === undefined || addedMs === 0) return { ...before, tags, hold }
  const why = addedMs < 0 && protectionOf({ ...before, hold: undefined }, asker)
  if (why) throw new FoldersError('LOCKED', why)
  // After a clock has jumped ahead, a short extension must not end a lock that has most of its period left.
  const isDoubtful = old && addedMs > 0 && old.untilMs <= asker.nowMs && !asker.hasPassed(old)
  const sinceMs = isDoubtful ? old.sinceMs : asker.nowMs
  return {
    ...before,
    tags,
    hold,
    retention: retention ? { mode: retention.mode, sinceMs, untilMs: retention.untilMs } : undefined,
  }
}

/** Of a new version. */
export function withDefault({ defaultRetention }: BucketSettings, given: Annotations, asker: Asker): Annotated {
  const own = annotated(unannotated, given, asker)
  if (own.retention || !defaultRetention) return own
  const untilMs = endOf(defaultRetention, asker.nowMs)
  return { ...own, retention: { mode: defaultRetention.mode, sinceMs: asker.nowMs, untilMs } }
}

/** Throws BUCKET_STATE and LOCK_INVALID. */
export function configured(before: BucketSettings, change: Partial<BucketSettings>, asker: Asker): BucketSettings {
  const hasLock = before.hasLock || change.hasLock === true
  const after = { ...before, ...change, versioning: change.versioning ?? before.versioning, hasLock }
  if (hasLock ? after.versioning !== 'Enabled' : after.defaultRetention)
    throw new FoldersError('BUCKET_STATE', 'a bucket with Object Lock must have versioning enabled, and keep it')
  if (change.defaultRetention) requirePeriod(endOf(change.defaultRetention, asker.nowMs) - asker.nowMs, asker)
  return after
}

function endOf({ unit, count }: NonNullable<BucketSettings['defaultRetention']>, nowMs: number): number {
  const date = new Date(nowMs)
  return unit === 'Days' ? nowMs + count * dayMs : date.setUTCFullYear(date.getUTCFullYear() + count)
}

function requirePeriod(periodMs: number, { maxMs }: Asker): void {
  if (periodMs <= 0) throw new FoldersError('LOCK_INVALID', 'a lock must end in the future')
  if (!(periodMs <= maxMs))
    throw new FoldersError(
      'LOCK_INVALID',
      `this machine accepts locks of at most ${Math.floor(maxMs / dayMs)} days; 'potluck config lock.max TIME' on each machine changes that`,
    )
}
