// How much time has demonstrably passed on this machine. Pure. Time counts while the peer runs. A gap (a stop, a sleep,
// a clock that was set) counts only if the clocks of other members have advanced by the same amount. A *zero* is what a
// wall clock would have shown when the count began: it is constant for a good clock.

import { pinLimits, pinTimes } from '../limits.ts'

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
  const ran = { ...before, elapsedMs: before.elapsedMs + ranMs }
  const backMs = -unprovenMs(ran, wallMs)
  const after = backMs > 0 ? { ...ran, zeroMs: wallMs - ran.elapsedMs, setBackMs: (ran.setBackMs ?? 0) + backMs } : ran
  const clusterZeroMs = clusterMs - after.elapsedMs
  return clusterZeroMs < after.zeroMs - pinTimes.clockDriftMs ? withLow(after, clusterZeroMs) : after
}

/**
 * Applies readings of other members' clocks (none on a lone machine). A gap counts if they confirm it, and is discarded
 * otherwise.
 */
export function compared(
  before: Reckoning,
  wallMs: number,
  readings: readonly (readonly [peer: string, wallMs: number])[],
): Reckoning {
  const zeros = new Map(before.members)
  const theirs = readings.flatMap(([peer, ms]) => (zeros.has(peer) ? [ms - before.elapsedMs - zeros.get(peer)!] : []))
  const gaps = [unprovenMs(before, wallMs), ...theirs]
  // Do not count a gap that seems to correct a clock that was set back. A power cut can set back all clocks of a house,
  // and when they are corrected together they would confirm each other's gap.
  const { setBackMs: backMs = 0 } = before
  const isCorrection = backMs > 0 && gaps[0]! >= backMs / 2
  const setBackMs = isCorrection ? Math.max(0, backMs - gaps[0]!) : backMs
  const isAgreed = !isCorrection && theirs.length > 0 && Math.max(...gaps) - Math.min(...gaps) <= pinTimes.clocksAgreeMs
  const elapsedMs = before.elapsedMs + (isAgreed ? Math.max(0, Math.min(...gaps)) : 0)
  const isKept = ([peer]: readonly [string, number]): boolean => !readings.some(([other]) => other === peer)
  const members = [...readings.map(([peer, ms]) => [peer, ms - elapsedMs] as const), ...before.members.filter(isKept)]
  const after = { ...before, elapsedMs, setBackMs, members: members.slice(0, pinLimits.clocksRemembered) }
  return unprovenMs(after, wallMs) > 0 ? { ...withLow(after, after.zeroMs), zeroMs: wallMs - elapsedMs } : after
}

/** A cutoff for timestamps: anything that this machine stamped with an earlier time is at least `periodMs` old. */
export function expiredBeforeMs({ elapsedMs, zeroMs, lows }: Reckoning, periodMs: number, wallMs: number): number {
  const lowMs = lows.find(([untilMs]) => untilMs > elapsedMs - periodMs)?.[1] ?? zeroMs
  return Math.min(wallMs, elapsedMs + Math.min(lowMs, zeroMs)) - periodMs
}

function withLow(reckoning: Reckoning, zeroMs: number): Reckoning {
  const lower = reckoning.lows.filter(([, low]) => low < zeroMs - pinTimes.clockDriftMs)
  const lowest = Math.min(zeroMs, reckoning.lows[lower.length]?.[1] ?? zeroMs)
  const lows = [...lower, [reckoning.elapsedMs, lowest] as const]
  return { ...reckoning, lows: lows.length > pinLimits.clockJumpsRemembered ? merged(lows) : lows }
}

/**
 * Shortens `lows` by joining the two adjacent entries that span the least time relative to their age. The lower zero
 * then applies to the whole span, which can only delay expiry.
 */
function merged(lows: Reckoning['lows']): Reckoning['lows'] {
  const nowMs = lows.at(-1)![0]
  const costs = lows.slice(1).map(([untilMs], at) => (untilMs - (lows[at - 1]?.[0] ?? 0)) / (1 + nowMs - untilMs))
  const at = costs.indexOf(Math.min(...costs))
  return lows.toSpliced(at, 2, [lows[at + 1]![0], lows[at]![1]])
}
