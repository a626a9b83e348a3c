// How much time has demonstrably passed on this machine. Pure. Time counts while the peer runs. A gap (a stop, a sleep,
// a clock that was set) counts only if the clocks of other members have advanced by the same amount. A *zero* is what a
// wall clock would have shown when the count began: it is constant for a good clock.
//
// For example, a clock that shows 15:00 after two counted hours has the zero 13:00. Setting it to 18:00 then makes
// a gap of three hours. If other clocks confirm the gap, the count becomes five hours. If they do not, the zero becomes
// 16:00, and 13:00 is kept as a *low*, so that what was stamped before the jump does not expire three hours early.

import { pinLimits, pinTimes } from '../limits.ts'

/** A member and a time on its wall clock. */
type Reading = readonly [peer: string, wallMs: number]

export interface Reckoning {
  readonly elapsedMs: number
  /** The zero of this machine's clock, as of the last adjustment. */
  readonly zeroMs: number
  /** How far this machine's clock has been set back, and not forward again. */
  readonly setBackMs?: number
  /** The zeros of other members' clocks, as of their last readings. */
  readonly members: readonly (readonly [peer: string, zeroMs: number])[]
  /**
   * Past zeros, each with the elapsed time until which it applied. Both values rise along the list, since a later,
   * lower zero makes earlier ones redundant.
   */
  readonly lows: readonly (readonly [untilMs: number, zeroMs: number])[]
}

/**
 * Starts the count. Earlier timestamps cannot be trusted, so nothing expires until its whole period has been counted.
 */
export function startReckoning(wallMs: number): Reckoning {
  const setBackMs = Math.max(0, pinTimes.clockEarliestMs - wallMs)
  return { elapsedMs: 0, zeroMs: wallMs, setBackMs, members: [], lows: [[0, Number.MIN_SAFE_INTEGER]] }
}

/** How far the wall clock has advanced beyond the count. Zero for a difference that drift explains. */
export function unprovenMs({ elapsedMs, zeroMs }: Reckoning, wallMs: number): number {
  const gapMs = wallMs - elapsedMs - zeroMs
  return Math.abs(gapMs) > pinTimes.clockDriftMs ? gapMs : 0
}

/**
 * Advances the count after the peer has run for `ranMs` more. `clusterMs` is the current cluster time
 * (cluster-time.ts), with which the peer stamps removals.
 */
export function advanced(before: Reckoning, ranMs: number, wallMs: number, clusterMs: number): Reckoning {
  let after: Reckoning = { ...before, elapsedMs: before.elapsedMs + ranMs }

  const backMs = -unprovenMs(after, wallMs)
  if (backMs > 0) {
    after = { ...after, zeroMs: wallMs - after.elapsedMs, setBackMs: (after.setBackMs ?? 0) + backMs }
  }

  const clusterZeroMs = clusterMs - after.elapsedMs
  const isClusterBehind = clusterZeroMs < after.zeroMs - pinTimes.clockDriftMs
  return isClusterBehind ? withLow(after, clusterZeroMs) : after
}

/**
 * Applies readings of other members' clocks (none on a lone machine). A gap counts if they confirm it, and is discarded
 * otherwise.
 */
export function compared(before: Reckoning, wallMs: number, readings: readonly Reading[]): Reckoning {
  const ownGapMs = unprovenMs(before, wallMs)

  // Do not count a gap that seems to correct a clock that was set back. A power cut can set back all clocks of a house,
  // and when they are corrected together they would confirm each other's gap.
  const backMs = before.setBackMs ?? 0
  const isCorrection = backMs > 0 && ownGapMs >= backMs / 2
  const setBackMs = isCorrection ? Math.max(0, backMs - ownGapMs) : backMs
  const countedMs = isCorrection ? 0 : confirmedMs(ownGapMs, gapsOfMembers(before, readings))

  const elapsedMs = before.elapsedMs + countedMs
  const after = { ...before, elapsedMs, setBackMs, members: membersAfter(before, readings, elapsedMs) }

  const isGapLeft = unprovenMs(after, wallMs) > 0
  if (!isGapLeft) return after
  return { ...withLow(after, after.zeroMs), zeroMs: wallMs - elapsedMs }
}

/** How far each clock that was read before has advanced beyond the count. */
function gapsOfMembers({ elapsedMs, members }: Reckoning, readings: readonly Reading[]): number[] {
  const zeros = new Map(members)
  const known = readings.filter(([peer]) => zeros.has(peer))
  return known.map(([peer, wallMs]) => wallMs - elapsedMs - zeros.get(peer)!)
}

/** The shortest gap, if there is another clock and all clocks agree. Otherwise zero. */
function confirmedMs(ownGapMs: number, otherGapsMs: readonly number[]): number {
  if (otherGapsMs.length === 0) return 0

  const shortestMs = Math.min(ownGapMs, ...otherGapsMs)
  const longestMs = Math.max(ownGapMs, ...otherGapsMs)
  const doAgree = longestMs - shortestMs <= pinTimes.clocksAgreeMs
  return doAgree ? Math.max(0, shortestMs) : 0
}

/** The zeros of the members' clocks, the most recently read first. */
function membersAfter(before: Reckoning, readings: readonly Reading[], elapsedMs: number): Reckoning['members'] {
  const read = readings.map(([peer, wallMs]) => [peer, wallMs - elapsedMs] as const)
  const unread = before.members.filter(([peer]) => !readings.some(([other]) => other === peer))
  return [...read, ...unread].slice(0, pinLimits.clocksRemembered)
}

/** A cutoff for timestamps: anything that this machine stamped with an earlier time is at least `periodMs` old. */
export function expiredBeforeMs({ elapsedMs, zeroMs, lows }: Reckoning, periodMs: number, wallMs: number): number {
  const periodStartMs = elapsedMs - periodMs
  // Use the lowest zero that has applied since the period began, so that no jump of the clock shortens the period.
  const firstLowInPeriod = lows.find(([untilMs]) => untilMs > periodStartMs)
  const lowMs = firstLowInPeriod ? zeroOf(firstLowInPeriod) : zeroMs
  const provenNowMs = elapsedMs + Math.min(lowMs, zeroMs)
  return Math.min(wallMs, provenNowMs) - periodMs
}

function zeroOf([, zeroMs]: Reckoning['lows'][number]): number {
  return zeroMs
}

/** Records that `zeroMs` has applied until now. It replaces the past zeros that are not lower by more than drift. */
function withLow(reckoning: Reckoning, zeroMs: number): Reckoning {
  const lower = reckoning.lows.filter(([, lowMs]) => lowMs < zeroMs - pinTimes.clockDriftMs)
  // The list is sorted, so the first entry after the lower ones is the lowest of those that are replaced.
  const lowestReplaced = reckoning.lows[lower.length]
  const lowestReplacedMs = lowestReplaced ? zeroOf(lowestReplaced) : zeroMs
  const latest = [reckoning.elapsedMs, Math.min(zeroMs, lowestReplacedMs)] as const

  const lows = [...lower, latest]
  const isTooLong = lows.length > pinLimits.clockJumpsRemembered
  return { ...reckoning, lows: isTooLong ? joinClosestLows(lows) : lows }
}

/**
 * Shortens `lows` by joining the two adjacent entries that span the least time relative to their age. The lower zero
 * then applies to the whole span, which can only delay expiry.
 */
function joinClosestLows(lows: Reckoning['lows']): Reckoning['lows'] {
  const endsMs = lows.map(([untilMs]) => untilMs)
  const nowMs = endsMs.at(-1)!

  // The cost at an index is that of joining this entry with the next.
  const costs = endsMs.slice(1).map((untilMs, at) => {
    const sinceMs = endsMs[at - 1] ?? 0
    const ageMs = nowMs - untilMs
    return (untilMs - sinceMs) / (1 + ageMs)
  })
  const cheapest = costs.indexOf(Math.min(...costs))

  const [, lowerZeroMs] = lows[cheapest]!
  const [laterUntilMs] = lows[cheapest + 1]!
  return lows.toSpliced(cheapest, 2, [laterUntilMs, lowerZeroMs])
}
