// The port through which content of a known size claims its room on the store's disks before it is written.
// src/content/store/claims.ts implements it.
import type { Abortable } from '../base/abort.ts'

/** A cache claims nothing: it stores a block only while it has room. */
export type Claimant = 'own' | 'replica' | 'stranger'

export interface Need {
  /** A cheap upper bound. Default: the exact size. */
  mostBytes?: number
  /** Called again after each wait, since another download may have brought some of the blocks. */
  exactBytes(): number | Promise<number>
}

export interface Shortage {
  neededBytes: number
  /** The free bytes beyond the reserve. */
  spareBytes: number
}

export interface RoomClaims {
  /** The room is reserved until the result is disposed of. */
  claim(claimant: Claimant, need: Need, options?: Abortable): Promise<Disposable | Shortage>
}

export const isShortage = (answer: Disposable | Shortage): answer is Shortage => 'neededBytes' in answer
