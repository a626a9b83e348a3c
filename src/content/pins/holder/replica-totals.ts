// Keeps totals of the replicas in memory, so that copy-index.ts need not go through them all. A preferred replica does
// not count against the capacity, so its bytes are left out.

import type { CID } from 'multiformats/cid'

/** The fields of a `Replica` (copy-index.ts) that decide how it is counted. */
interface Counted {
  readonly isHeld: boolean
  readonly wasHeld: boolean
  readonly isPreferred: boolean
  readonly verified: CID | undefined
  readonly sizeBytes: number
}

export class ReplicaTotals<Replica extends Counted> {
  readonly incomplete = new Set<Replica>()
  /** The sizes of the complete replicas, of the incomplete ones, and of those incomplete ones that were complete. */
  readonly bytes = { held: 0, open: 0, broken: 0 }

  add(replica: Replica): void {
    if (!replica.isHeld) this.incomplete.add(replica)
    this.#countBytes(replica, 1)
  }

  /** The replica must be unchanged since it was added. */
  remove(replica: Replica): void {
    if (!replica.isHeld) this.incomplete.delete(replica)
    this.#countBytes(replica, -1)
  }

  #countBytes({ isHeld, wasHeld, verified, isPreferred, sizeBytes }: Replica, sign: 1 | -1): void {
    if (isPreferred) return

    // A group that is fetching a newer manifest still counts as held, because its verified one is complete.
    const countsAsHeld = isHeld || verified !== undefined
    if (countsAsHeld) this.bytes.held += sign * sizeBytes
    else this.bytes.open += sign * sizeBytes
    if (wasHeld && !countsAsHeld) this.bytes.broken += sign * sizeBytes
  }
}
