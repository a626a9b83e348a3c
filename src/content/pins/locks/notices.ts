// Creates, compares and merges lock notices. Pure.
//
// A group's record can contain *notices*. Each asks the group's holders to keep its present manifest (its list of
// blocks) for a time. Any member can alter a record, so each holder stores the locks that it has accepted (locks.ts).
// Removing a notice from the record does not end them.
import { count, flag, list, row, type TypeOf, word } from '../../../core/shapes.ts'
import { times } from '../../../core/times.ts'
import { lockModes, type Term } from '../retention.ts'
import { lockLimits, lockTimes } from './limits.ts'

export const notice = row('lock', {
  mode: word('mode', lockModes),
  /** The lock's period. It ends only when both this period and the date `untilMs` have passed. */
  forMs: count('period'),
  untilMs: count('time'),
  /** Higher than the serial of every notice that the author knew for the group. 0 for an inherited notice. */
  serial: count('serial'),
  /** The group's revision when the notice was issued. */
  revision: count('revision'),
  /** The notice has run out or was released. Holders that have not stored it yet disregard it. */
  isOver: flag,
})
export type Notice = TypeOf<typeof notice>
export const notices = list('list of locks', notice, lockModes.length * lockLimits.noticesMax)

/** The *slack*: how much longer than its period holders keep a manifest, so that one notice covers later locks too. */
export const slackOf = (forMs: number): number =>
  Math.min(lockTimes.slackMostMs, Math.floor(forMs * lockLimits.slackShare))

export const idOfNotice = ({ mode, serial, revision, forMs, untilMs }: Notice): string =>
  `${mode} ${serial} ${revision} ${forMs} ${untilMs}`

export const inForce = (all: readonly Notice[] = []): Notice[] => all.filter(({ isOver }) => !isOver)

export const lastSerial = (all: readonly Notice[] = []): number => Math.max(0, ...all.map(({ serial }) => serial))

/** True if `a` has the mode of `b`, was issued no earlier, and locks for at least as long. */
export function outlasts(a: Notice, b: Notice): boolean {
  const isLater = a.serial >= b.serial && a.revision >= b.revision
  return a.mode === b.mode && isLater && a.forMs >= b.forMs && a.untilMs >= b.untilMs
}

export function longerOf<T extends Term>(a: T, b: Term): T {
  return { ...a, forMs: Math.max(a.forMs, b.forMs), untilMs: Math.max(a.untilMs, b.untilMs) }
}

/** A notice that outlasts both `a` and `b`, and locks no longer than that requires. */
export function joinNotices(a: Notice, b: Notice): Notice {
  return { ...longerOf(a, b), serial: Math.max(a.serial, b.serial), revision: Math.max(a.revision, b.revision) }
}

/**
 * Creates a group's next notice. Its period is rounded up a little, so that successive writes give notices with equal
 * periods, and each notice replaces the previous one.
 */
export function noticeOf(term: Term, group: { revision: number; locks?: readonly Notice[] | undefined }): Notice {
  const forMs = Math.min(times.lockForeverMs, roundedPeriodMs(term.forMs))
  const serial = Math.min(Number.MAX_SAFE_INTEGER, lastSerial(group.locks) + 1)
  return { mode: term.mode, forMs, untilMs: term.untilMs, serial, revision: group.revision, isOver: false }
}

/** Rounds a period up to a whole number of units. The unit is a power of two, and at most a sixteenth of the slack. */
function roundedPeriodMs(forMs: number): number {
  const unitMs = powerOfTwoUpTo(Math.max(1, slackOf(forMs) / 16))
  return Math.ceil(forMs / unitMs) * unitMs
}

/** For example, 64 for 100. */
const powerOfTwoUpTo = (limit: number): number => 2 ** Math.floor(Math.log2(limit))

/** True if a notice that holders got `ageMs` ago also covers the lock `wanted`, which begins now. */
export function suffices(existing: Term, ageMs: number, wanted: Term): boolean {
  const existingSlackMs = slackOf(existing.forMs)
  const coversPeriod = ageMs + wanted.forMs <= existing.forMs + existingSlackMs
  const coversDate = wanted.untilMs <= existing.untilMs + existingSlackMs

  // Even a notice with a much longer period must be recent, because a holder's setting `lock.max` may have shortened
  // it.
  const isRecent = ageMs <= slackOf(wanted.forMs)

  return existing.mode === wanted.mode && coversPeriod && coversDate && isRecent
}

/**
 * The notices that a new group inherits from an old one, shortened to their remaining periods. Notices that were
 * themselves inherited (serial 0) are left out, or the lock would never end.
 */
export function inherited(all: readonly Notice[] | undefined, nowMs: number): Notice[] {
  const issued = inForce(all).filter(({ serial }) => serial > 0)

  return issued.map((old) => {
    // A date that has passed, or is 0 as for a legal hold, does not tell how much of the period is left. Keep all of
    // it.
    const leftMs = Math.ceil(old.untilMs - nowMs)
    const forMs = old.untilMs > nowMs ? Math.min(old.forMs, leftMs) : old.forMs
    return { ...old, forMs, serial: 0, revision: 0 }
  })
}

export function hasNewNotice(after: readonly Notice[] | undefined, before: readonly Notice[] = []): boolean {
  const knownIds = before.map(idOfNotice)
  return inForce(after).some((candidate) => !knownIds.includes(idOfNotice(candidate)))
}

/**
 * Merges two lists of notices; commutative and idempotent. A notice in force stays, or is replaced by one that outlasts
 * it, unless the other list marks it as over.
 */
export function mergeNotices(a: readonly Notice[] = [], b: readonly Notice[] = []): Notice[] {
  const byId = Map.groupBy([...a, ...b], idOfNotice)
  const all = Array.from(byId.values(), (same) => ({ ...same[0]!, isOver: same.some(({ isOver }) => isOver) }))

  return lockModes.flatMap((mode) => withinLimit(all.filter((candidate) => candidate.mode === mode)))
}

/**
 * Drops the notices that others outlast. If too many remain, drops those that are over, and then joins the neighbors
 * that differ least.
 */
function withinLimit(all: readonly Notice[]): Notice[] {
  const isOutlasted = (candidate: Notice): boolean =>
    all.some((other) => other !== candidate && outlasts(other, candidate))
  const remaining = all.filter((candidate) => !isOutlasted(candidate)).sort(compareNotices)
  if (remaining.length <= lockLimits.noticesMax) return remaining

  const overAt = remaining.findIndex(({ isOver }) => isOver)
  if (overAt >= 0) return withinLimit(remaining.toSpliced(overAt, 1))

  return withinLimit(joinClosestNeighbors(remaining))
}

function joinClosestNeighbors(sorted: readonly Notice[]): Notice[] {
  const distancesToNext = sorted.slice(1).map((next, at) => distanceMs(sorted[at]!, next))
  const closestAt = distancesToNext.indexOf(Math.min(...distancesToNext))

  const joined = joinNotices(sorted[closestAt]!, sorted[closestAt + 1]!)
  return sorted.toSpliced(closestAt, 2, joined)
}

function compareNotices(a: Notice, b: Notice): number {
  return a.serial - b.serial || a.revision - b.revision || b.forMs - a.forMs || b.untilMs - a.untilMs
}

function distanceMs(a: Notice, b: Notice): number {
  return Math.abs(a.forMs - b.forMs) + Math.abs(a.untilMs - b.untilMs)
}
