// Computes how many bytes the pins of a run needed to transfer, and checks that the members did not fetch much more.
import type { Judged } from '../judged.ts'

export interface Moved {
  bytes: number
  needed: number
}

/** A member that a pin's record has listed at some time. Only changes to such members justify moving the pin. */
export interface PastHolder {
  hasAdded: boolean
  isNewcomer: boolean
  /** How often the member lost its copy or left. */
  losses: number
  /** How often the member was offline for longer than `repair.grace`. */
  absences: number
}

export interface PinMoves {
  sizeBytes: number
  /** The highest number of copies in any pin request. */
  copies: number
  /** The pin's present and former holders, in the order in which its record first listed them. */
  holders: readonly PastHolder[]
  /** How often a member has obtained all of the pin's blocks by replication. */
  gains: number
}

/** The allowed ratio of fetched to needed bytes, and a fixed allowance for a few interrupted transfers. */
const fetchedRatioMax = 1.5
const slackBytes = 200_000

/**
 * Counts one transfer for each initial copy whose holder did not add the content itself, and one for each loss, absence
 * or join of a holder. The total is capped at the number of transfers that completed.
 */
export function neededBytesOf({ sizeBytes, copies, holders, gains }: PinMoves): number {
  const initialTransfers = copies - holders.slice(0, copies).filter(({ hasAdded }) => hasAdded).length
  const laterTransfers = holders.reduce(
    (sum, { losses, absences, isNewcomer }) => sum + losses + absences + Number(isNewcomer),
    0,
  )
  return sizeBytes * Math.min(gains, initialTransfers + laterTransfers)
}

export function checkMoves({ bytes, needed }: Moved, judged: Judged): void {
  const what = `${bytes} bytes were transferred, but only ${needed} were necessary`
  judged.check('little is moved in vain', bytes <= fetchedRatioMax * needed + slackBytes, what)
}
