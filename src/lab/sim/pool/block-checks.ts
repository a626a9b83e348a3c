// Checks single blocks of a settled cluster for ending.ts: faults must explain each loss, and surviving blocks must have
// their copies. `ledger.count` is the number of copies of a block that were lost during the run.
import type { CID } from 'multiformats/cid'
import type { Judged } from '../judged.ts'
import type { Peer } from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'
import type { PoolWorkload } from './workload.ts'

export const checkers = {
  same: 'all have the same state',
  written: 'directories follow the state',
  kept: 'nothing is lost without a fault',
  safe: 'what was safe survives fewer faults than it had copies',
  copies: 'what exists gets its copies',
  lost: 'status names what is gone',
  removed: 'removed content leaves all stores',
  capacity: 'capacity is respected',
} as const

export class BlockChecks {
  readonly #judged: Judged
  readonly #deps: Pick<Stage, 'ledger'> & Pick<PoolWorkload, 'dags' | 'claims'>

  constructor({ stage, dags, claims }: PoolWorkload, judged: Judged) {
    this.#deps = { ledger: stage.ledger, dags, claims }
    this.#judged = judged
  }

  /**
   * True if all blocks exist; otherwise checks each loss. `owner` is the pin or write that needs them, and `wasStored`
   * is true if some store has certainly had them.
   */
  checkSurvived(owner: string, cids: readonly CID[], how: { what: string; wasStored: boolean }): boolean {
    const { ledger, claims } = this.#deps
    const lostCids = cids.filter((cid) => ledger.holdersOf(cid).length === 0)
    for (const cid of lostCids) this.checkLoss(owner, cid, how)

    const survivingCids = cids.filter((cid) => !lostCids.includes(cid))
    this.#judged.add(checkers.kept, how.wasStored ? survivingCids.length : 0)
    const survivors = survivingCids.filter((cid) => claims.promised(owner, cid) && ledger.count(cid) > 0)
    this.#judged.add(checkers.safe, survivors.length)
    return lostCids.length === 0
  }

  /** Checks that faults explain the loss of a block, and that it survived as many of them as a status had promised. */
  checkLoss(owner: string, cid: CID, { what, wasStored }: { what: string; wasStored: boolean }): void {
    const { ledger, claims, dags } = this.#deps
    const promised = claims.promised(owner, cid)
    const lost = `${what} (${owner}) has lost ${dags.nameOf(cid)}`

    if (wasStored || promised) {
      this.#check('kept', ledger.count(cid, 'destroyed') > 0, () => `${lost}, although no fault destroyed a copy`)
    }

    if (promised) {
      const sentence = () => `${lost} after ${ledger.count(cid)} of ${promised.losses} losses; ${promised.claim}`
      this.#check('safe', ledger.count(cid) >= promised.losses, sentence)
    }
  }

  /** Checks that each surviving block has `wanted` copies, or is on all members that are able to take it. */
  checkCopies(what: string, cids: readonly CID[], { wanted, able }: { wanted: number; able: Peer[] }): void {
    const { ledger, dags } = this.#deps
    for (const cid of cids) {
      const holders = ledger.holdersOf(cid)
      if (holders.length === 0) continue

      const lacking = new Set(able).difference(new Set(holders))
      const sentence = () => `${dags.nameOf(cid)} of ${what} is on ${namesOf(holders)}, and not on ${namesOf(lacking)}`
      this.#check('copies', holders.length >= wanted || lacking.size === 0, sentence)
    }
  }

  #check(checker: keyof typeof checkers, isSatisfied: boolean, sentence: () => string): void {
    this.#judged.check(checkers[checker], isSatisfied, sentence)
  }
}

export function namesOf(peers: Iterable<Peer>): string {
  return Array.from(peers, ({ name }) => name).join(' ')
}
