// How much time has demonstrably passed on this machine. Pure. Time counts while the peer runs. A gap (a stop, a sleep,
// a clock that was set) counts only if the clocks of other members have advanced by the same amount. A *zero* is what a
// wall clock would have shown when the count began: it is constant for a good clock.
//
// For example, a clock that shows 15:00 after two counted hours has the zero 13:00. Setting it to 18:00 then makes
// a gap of three hours. If other clocks confirm the gap, the count becomes five hours. If they do not, the zero becomes
// 16:00, and 13:00 is kept as a *low*, so that what was stamped before the jump does not expire three hours early.

import { pinLimits, pinTimes } from '../limits.ts'
import { addLow, type Low, lowestZeroSince } from './lows.ts'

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
  /** Past zeros that still delay expiry. */
  readonly lows: readonly Low[]
}

/**
 * Starts the count. Earlier timestamps cannot be trusted, so nothing expires until its whole period has been counted.
 */
export function startReckoning(wallMs: number): Reckoning {
  // A clock that shows an impossibly early time must have been set back.
  const setBackMs = Math.max(0, pinTimes.clockEarliestMs - wallMs)
  // Before the count began, the clock may have shown any time, so assume the lowest possible zero.
  const beforeStart: Low = [0, Number.MIN_SAFE_INTEGER]
  return { elapsedMs: 0, zeroMs: wallMs, setBackMs, members: [], lows: [beforeStart] }
}

/** The gap: how far the wall clock is ahead of the count, negative if behind. 0 if drift explains the difference. */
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

  // If the wall clock has fallen behind the count, it was set back. Its new, lower zero applies at once.
  const gapMs = unprovenMs(after, wallMs)
  if (gapMs < 0) {
    const setBackMs = (after.setBackMs ?? 0) + Math.abs(gapMs)
    after = { ...after, zeroMs: wallMs - after.elapsedMs, setBackMs }
  }

  // Timestamps from a cluster time that lags this clock look older than they are, so keep its zero as a low.
  const clusterZeroMs = clusterMs - after.elapsedMs
  const isClusterBehind = clusterZeroMs < after.zeroMs - pinTimes.clockDriftMs
  return isClusterBehind ? withLow(after, clusterZeroMs) : after
}

/**
 * Applies readings of other members' clocks (none on a lone machine). A gap counts if they confirm it, and is discarded
 * otherwise.
 */
export function compared(before: Reckoning, wallMs: number, readings: readonly Reading[]): Reckoning {
  const { countedMs, setBackMs } = judgeGap(before, wallMs, readings)

  const elapsedMs = before.elapsedMs + countedMs
  const after = { ...before, elapsedMs, setBackMs, members: membersAfter(before, readings, elapsedMs) }

  const isGapLeft = unprovenMs(after, wallMs) > 0
  if (!isGapLeft) return after

  // Discard the unconfirmed gap: the old zero becomes a low, and the new one fits the clock.
  return { ...withLow(after, after.zeroMs), zeroMs: wallMs - elapsedMs }
}

/** Decides how much of this clock's gap is added to the count, and how far the clock remains set back. */
function judgeGap(
  before: Reckoning,
  wallMs: number,
  readings: readonly Reading[],
): { countedMs: number; setBackMs: number } {
  const ownGapMs = unprovenMs(before, wallMs)
  const setBackMs = before.setBackMs ?? 0

  // Do not count a gap that seems to correct a clock that was set back. A power cut can set back all clocks of a house,
  // and when they are corrected together they would confirm each other's gap. A jump forward is taken for a correction
  // if it makes up for at least half of the time by which the clock was set back.
  const isCorrection = setBackMs > 0 && ownGapMs >= setBackMs / 2
  if (isCorrection) return { countedMs: 0, setBackMs: Math.max(0, setBackMs - ownGapMs) }

  return { countedMs: confirmedMs(ownGapMs, gapsOfMembers(before, readings)), setBackMs }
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
  const lowestZeroMs = lowestZeroSince(lows, periodStartMs, zeroMs)

  // This is what a clock with that zero would show now.
  const provenNowMs = lowestZeroMs + elapsedMs
  return Math.min(wallMs, provenNowMs) - periodMs
}

/** Records that `zeroMs` has applied until now. */
function withLow(reckoning: Reckoning, zeroMs: number): Reckoning {
  return { ...reckoning, lows: addLow(reckoning.lows, { zeroMs, untilMs: reckoning.elapsedMs }) }
}
