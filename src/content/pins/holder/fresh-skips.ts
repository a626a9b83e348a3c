// Lets the first fetch of a replica skip the blocks that an add on this machine has just hashed and synced
// (src/content/store/fresh-blocks.ts). A fetch that follows damage or a failed audit reads everything.
import type { CID } from 'multiformats/cid'
import type { BlockStore } from '../../../core/ports.ts'
import type { Attempt } from './attempt.ts'

export class FreshSkips {
  /** True if a block was not read. The replica then does not count as read in full. */
  wereTaken = false
  readonly #store: Pick<BlockStore, 'takeFresh'> | undefined

  constructor(store: Pick<BlockStore, 'takeFresh'>, { replica, isDoubted }: Pick<Attempt, 'replica' | 'isDoubted'>) {
    // A group that has grown keeps its verified manifest, unless an audit has failed.
    const isSuspect = isDoubted || (replica.wasHeld && !replica.verified)
    this.#store = isSuspect ? undefined : store
  }

  readonly isVerified = (cid: CID): boolean => {
    const isFresh = this.#store?.takeFresh?.(cid) === true
    this.wereTaken ||= isFresh
    return isFresh
  }
}
