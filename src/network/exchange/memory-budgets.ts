// What this peer keeps in memory for those that it exchanges blocks with, over either protocol: two budgets, so that messages
// that wait to be answered never take the room that their answers need.
import { limits } from '../../core/limits.ts'
import { PeerBudget } from '../../core/peer-budget.ts'

export interface Held {
  /** Bytes of messages that came and are not dealt with. */
  readonly heard: PeerBudget
  /** Bytes of answers that the other side has not taken. */
  readonly told: PeerBudget
}

export function newHeld(): Held {
  const budget = () => new PeerBudget({ most: limits.heldBytesMax, each: limits.heldBytesPerPeer })
  return { heard: budget(), told: budget() }
}
