// A holder's decisions about locks: when one has run out, when a release ends it, and which manifests are merged.
// Pure. A *notice* asks a holder to keep a manifest (a list of blocks) both for a period and until a date. Holders add
// a small margin, the *slack*, and cut the total to their own `lock.max` (`maxMs`) plus its slack.
//
// `Seen` is a notice with the time of its arrival (`sinceMs`). `Kept` is a manifest that is kept for such a notice.
import { wholeMs } from '../custody/formats.ts'
import { isReleasableMode, type Now } from '../retention.ts'
import type { Kept, LockedGroup, LockRelease, Seen } from './formats.ts'
import { joinNotices, slackOf } from './notices.ts'

/** The time until a lock runs out; zero or less once it has. */
export function remainingMs({ notice, sinceMs }: Seen, { elapsedMs, wallMs, maxMs }: Now): number {
  const ageMs = Math.max(0, elapsedMs - sinceMs)

  const periodLeftMs = notice.forMs - ageMs
  const untilDateMs = notice.untilMs - wallMs
  const askedMs = Math.max(periodLeftMs, untilDateMs) + slackOf(notice.forMs)

  const allowedMs = maxMs + slackOf(maxMs) - ageMs
  return Math.min(askedMs, allowedMs)
}

/** True if `lock.max` ends a lock before its period does. A legal hold is never reported as capped. */
export function isCapped({ notice }: Seen, maxMs: number): boolean {
  return notice.mode !== 'hold' && notice.forMs > maxMs + slackOf(maxMs)
}

/**
 * True if an admin's release ends this lock. If the release promises a replacement notice, a machine that still holds
 * the group keeps the lock until that notice arrives.
 */
export function isReleased(
  release: LockRelease,
  { notice }: Kept,
  { seen: received }: LockedGroup,
  isHolder: boolean,
): boolean {
  const isCovered = isReleasableMode(notice) && notice.serial <= release.serial
  if (!isCovered) return false

  const needsReplacement = release.isReplaced && isHolder
  if (!needsReplacement) return true
  return received.some((next) => isReleasableMode(next.notice) && next.notice.serial > release.serial)
}

/** The entry that replaces two entries when their manifests are merged. */
export function joinKept(a: Kept, b: Kept): Kept {
  const notice = joinNotices(a.notice, b.notice)
  const sinceMs = Math.max(a.sinceMs, b.sinceMs)
  const joinedPeriodEndMs = sinceMs + notice.forMs

  // `extraMs` is the most by which merges have prolonged any of the original locks.
  const extraMsOf = (entry: Kept): number => {
    const ownPeriodEndMs = entry.sinceMs + entry.notice.forMs
    const periodAddedMs = joinedPeriodEndMs - ownPeriodEndMs
    const dateAddedMs = notice.untilMs - entry.notice.untilMs
    return entry.extraMs + Math.max(periodAddedMs, dateAddedMs)
  }
  const extraMs = wholeMs(Math.max(extraMsOf(a), extraMsOf(b)))

  return { ...b, notice, sinceMs, isHeld: a.isHeld || b.isHeld, extraMs }
}

/**
 * The two adjacent entries of one mode whose merging extends a lock least. Extensions from earlier merges count, or the
 * oldest lock might never end.
 */
export function closestPair(kept: readonly Kept[]): [Kept, Kept] | undefined {
  const byMode = Map.groupBy(kept, ({ notice }) => notice.mode)
  const pairs: [Kept, Kept][] = []
  for (const entries of byMode.values()) {
    for (let at = 1; at < entries.length; at++) pairs.push([entries[at - 1]!, entries[at]!])
  }

  if (pairs.length === 0) return undefined

  const costs = pairs.map((pair) => joinKept(...pair).extraMs)
  const cheapest = costs.indexOf(Math.min(...costs))
  return pairs[cheapest]
}
