// Tracks whether a new member has met enough of its cluster. Until then its ring (the assignment of keys to members) is
// only a guess: a quorum of it proves nothing, and a layout (list of voters) founded on it could compete with the
// cluster's own. Two groups that each have more than half of the planned members overlap, and founding is unanimous, so
// servers that start together get one layout.

import * as quorumAdvice from '../../advice/quorum.ts'
import { advise, type Sentence } from '../../base/suggestions.ts'
import type { Membership, Table } from '../../core/ports.ts'
import { count, message } from '../../core/shapes.ts'
import { invalid, RecordsError } from './errors.ts'
import { membersMetRow } from './rows.ts'

interface FormationDeps {
  membership: Membership
  clusterTable: Table
}

const counts = message(count('number of members'), { refuse: invalid })

export class Formation {
  /** How many members this one must have known at once, itself included. 0 if there is no such condition. */
  readonly expected: number
  readonly #deps: FormationDeps
  #metCount: number
  #isSaved: boolean

  constructor(deps: FormationDeps, { expected }: { expected: number }) {
    const row = deps.clusterTable.get(membersMetRow)

    this.#deps = deps
    this.expected = expected
    this.#metCount = row ? counts.decode(row) : 1
    // A wait for just one other member needs no row, because the member list keeps that member's claim forever.
    this.#isSaved = expected <= 2 || this.#metCount >= expected
  }

  get isWaiting(): boolean {
    if (this.#metCount >= this.expected) return false

    const { membership } = this.#deps
    const knowsAnother = membership.claims().length > 1
    this.#metCount = Math.max(membership.view().members.length, knowsAnother ? 2 : 1)

    return this.#metCount < this.expected
  }

  /** What this member is waiting for, and what the user can do. Undefined if it is not waiting. */
  get shortfall(): Sentence | undefined {
    if (!this.isWaiting) return undefined

    const cause =
      this.#metCount === 1
        ? 'this machine has not reached its cluster yet'
        : `this machine has met only ${this.#metCount} of the ${this.expected} members that it expects, itself included`

    return advise`${cause}; ${quorumAdvice.meetCluster(this.#metCount)}`
  }

  /** Throws QUORUM_UNAVAILABLE while this member is waiting. */
  require(): void {
    const { shortfall } = this
    if (shortfall) throw new RecordsError('QUORUM_UNAVAILABLE', shortfall, { retryable: true })
  }

  /** Stores the end of the wait, so that the cluster may shrink afterwards. */
  async save(): Promise<void> {
    if (this.#isSaved || this.isWaiting) return

    await this.#deps.clusterTable.write([{ put: membersMetRow, value: counts.encode(this.#metCount) }])
    this.#isSaved = true
  }
}
