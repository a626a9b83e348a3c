// A holder's decisions about locks: when one has run out, when a release ends it, and which manifests are merged.
// Pure.
import { wholeMs } from '../custody/formats.ts'
import { isReleasableMode, type Now } from '../retention.ts'
import type { Kept, LockedGroup, LockRelease, Seen } from './formats.ts'
import { joinNotices, slackOf } from './notices.ts'

/** The time until a lock runs out; zero or less once it has. */
export function remainingMs({ notice, sinceMs }: Seen, { elapsedMs, wallMs, maxMs }: Now): number {
  const ageMs = Math.max(0, elapsedMs - sinceMs)
  const askedMs = Math.max(notice.forMs - ageMs, notice.untilMs - wallMs) + slackOf(notice.forMs)
  return Math.min(askedMs, maxMs + slackOf(maxMs) - ageMs)
}

export function isCapped({ notice }: Seen, maxMs: number): boolean {
  return notice.mode !== 'hold' && notice.forMs > maxMs + slackOf(maxMs)
}

/**
 * True if an admin's release ends this lock. If the release promises a replacement notice, a machine that still holds
 * the group keeps the lock until that notice arrives.
 */
export function isReleased(release: LockRelease, { notice }: Kept, { seen }: LockedGroup, isHolder: boolean): boolean {
  const hasNext = seen.some((one) => isReleasableMode(one.notice) && one.notice.serial > release.serial)
  return isReleasableMode(notice) && notice.serial <= release.serial && (!release.isReplaced || !isHolder || hasNext)
}

/** The entry that replaces two entries when their manifests are merged. */
export function joinKept(a: Kept, b: Kept): Kept {
  const notice = joinNotices(a.notice, b.notice)
  const sinceMs = Math.max(a.sinceMs, b.sinceMs)
  const extraOf = (one: Kept): number =>
    one.extraMs + Math.max(sinceMs + notice.forMs - one.sinceMs - one.notice.forMs, notice.untilMs - one.notice.untilMs)
  return { ...b, notice, sinceMs, isHeld: a.isHeld || b.isHeld, extraMs: wholeMs(Math.max(extraOf(a), extraOf(b))) }
}

/**
 * The two adjacent entries of one mode whose merging extends a lock least. Extensions from earlier merges count, or the
 * oldest lock might never end.
 */
export function closestPair(kept: readonly Kept[]): [Kept, Kept] | undefined {
  const pairs = [...Map.groupBy(kept, ({ notice }) => notice.mode).values()].flatMap((some) =>
    some.slice(1).map((one, at): [Kept, Kept] => [some[at]!, one]),
  )
  const costs = pairs.map((pair) => joinKept(...pair).extraMs)
  return pairs[costs.indexOf(Math.min(...costs))]
}
