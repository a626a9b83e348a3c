// The memory budgets for peers that exchange blocks with this one, over either protocol. There are two, so that pending
// requests never use up the memory needed to answer them.

import { PeerBudget } from '../../core/peer-budget.ts'
import { exchangeLimits } from './limits.ts'

export interface MemoryBudgets {
  /** Bytes of received messages that have not been handled yet. */
  readonly inbound: PeerBudget
  /** Bytes of answers that the remote peer has not accepted yet. */
  readonly outbound: PeerBudget
}

export function newMemoryBudgets(): MemoryBudgets {
  const budget = () => new PeerBudget({ most: exchangeLimits.heldBytesMax, each: exchangeLimits.heldBytesPerPeer })
  return { inbound: budget(), outbound: budget() }
}
