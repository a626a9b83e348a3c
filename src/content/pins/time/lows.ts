// The list of a clock's past zeros, or *lows* (see reckoning.ts). It tells the lowest zero that has applied since a
// given time. Both values rise along the list, because a later, lower zero makes the earlier ones redundant. Pure.
import { pinLimits, pinTimes } from '../limits.ts'

/** A past zero, and the elapsed time until which it applied. */
export type Low = readonly [untilMs: number, zeroMs: number]

const endOf = ([untilMs]: Low): number => untilMs
const zeroOf = ([, zeroMs]: Low): number => zeroMs

/** The lowest zero that has applied after the elapsed time `sinceMs`, including the current one. */
export function lowestZeroSince(lows: readonly Low[], sinceMs: number, currentZeroMs: number): number {
  const first = lows.find((low) => endOf(low) > sinceMs)
  return first ? Math.min(zeroOf(first), currentZeroMs) : currentZeroMs
}

/** Records that `zeroMs` has applied until the elapsed time `untilMs`, which is now. */
export function addLow(lows: readonly Low[], { zeroMs, untilMs }: { zeroMs: number; untilMs: number }): Low[] {
  // Only the lows that are clearly lower stay. They are at the start of the list, because it is sorted.
  const kept = lows.filter((low) => zeroOf(low) < zeroMs - pinTimes.clockDriftMs)
  const lowestReplaced = lows[kept.length]

  // The new low replaces the others. One of them may be slightly lower, and its zero then carries over.
  const newZeroMs = lowestReplaced ? Math.min(zeroMs, zeroOf(lowestReplaced)) : zeroMs
  const next: Low[] = [...kept, [untilMs, newZeroMs]]

  return next.length > pinLimits.clockJumpsRemembered ? joinClosestLows(next) : next
}

/**
 * Shortens `lows` by joining the two adjacent entries that span the least time relative to their age. The lower zero
 * then applies to the whole span, which can only delay expiry. So old lows lose precision before recent ones do.
 */
function joinClosestLows(lows: readonly Low[]): Low[] {
  const nowMs = endOf(lows.at(-1)!)

  // A pair spans the time from the end of the low before it to the end of its second low.
  const costOfPairAt = (index: number): number => {
    const sinceMs = index === 0 ? 0 : endOf(lows[index - 1]!)
    const untilMs = endOf(lows[index + 1]!)
    const ageMs = nowMs - untilMs
    return (untilMs - sinceMs) / (1 + ageMs)
  }
  const costs = Array.from({ length: lows.length - 1 }, (_, index) => costOfPairAt(index))
  const cheapest = costs.indexOf(Math.min(...costs))

  const joined: Low = [endOf(lows[cheapest + 1]!), zeroOf(lows[cheapest]!)]
  return lows.toSpliced(cheapest, 2, joined)
}
