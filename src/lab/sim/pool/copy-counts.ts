// Counts the copies of a block that a status may claim. The simulator's ledger knows every copy and every loss. A
// member needs time to detect a loss, so the ledger *excuses* it for a while, and the lost copy may still be counted.
import type { CID } from 'multiformats/cid'
import { keyOfBlock } from '../../../core/block.ts'
import type { Peer } from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'

type Ledger = Stage['ledger']

export interface Claim {
  sentence: string
  copies: number
  wanted: number
  /** The holders of each block when the call began. */
  before: Map<string, Peer[]>
}

export function holdersByBlock(ledger: Ledger, cids: readonly CID[]): Map<string, Peer[]> {
  return new Map(cids.map((cid) => [keyOfBlock(cid), ledger.holdersOf(cid)]))
}

/**
 * The members that a claim may count as holders of the block: they had it at the start or end of the status call, or
 * lost it but need not have detected that yet.
 */
export function countableHolders(ledger: Ledger, cid: CID, { before }: Claim): Set<Peer> {
  return new Set([...ledger.holdersOf(cid), ...(before.get(keyOfBlock(cid)) ?? []), ...ledger.excusedFor(cid)])
}

/** How many copies of a block were lost in this run, apart from losses that may still be undetected. */
export function noticedLosses(ledger: Ledger, cid: CID): number {
  const allLosses = ledger.count(cid)
  const excusedLosses = ledger.excusedFor(cid).length
  return allLosses - excusedLosses
}

export function lacksCopies(ledger: Ledger, cid: CID, claim: Claim): boolean {
  return countableHolders(ledger, cid, claim).size < claim.copies
}
