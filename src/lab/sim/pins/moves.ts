// How many bytes had to be fetched for the pins of a run, and whether what was fetched is close to that. Pure.
import type { Judged } from '../judged.ts'

export interface Moved {
  bytes: number
  needed: number
}

/** A member that a pin's record has listed at some time. What happens to any other member is no reason to move that pin. */
export interface PastHolder {
  hasAdded: boolean
  isNewcomer: boolean
  /** How often it lost its copy or left, and how often it was away beyond the grace time. */
  losses: number
  absences: number
}

export interface PinMoves {
  sizeBytes: number
  /** The most that any request asked for. */
  copies: number
  /** In the order in which they were first listed. */
  holders: readonly PastHolder[]
  /** How often a member has come to have all its blocks without adding it. */
  gains: number
}

/** Bytes that may be fetched for each that has to be, and what a few interrupted transfers cost. */
const [factor, slackBytes] = [1.5, 200_000]

/** Once for each copy that was not added in place, and for each loss, absence or arrival of a holder; no more often than it arrived. */
export function neededBytesOf({ sizeBytes, copies, holders, gains }: PinMoves): number {
  const placed = copies - holders.slice(0, copies).filter(({ hasAdded }) => hasAdded).length
  const changes = holders.reduce((sum, one) => sum + one.losses + one.absences + Number(one.isNewcomer), 0)
  return sizeBytes * Math.min(gains, placed + changes)
}

export function checkMoves({ bytes, needed }: Moved, judged: Judged): void {
  const what = `${bytes} bytes were moved; ${needed} had to be`
  judged.check('little is moved in vain', bytes <= factor * needed + slackBytes, what)
}
