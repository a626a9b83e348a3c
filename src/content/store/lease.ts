// A lease protects from garbage collection every block written or touched in its generation or a later one, until it
// ends. The generation is a counter that each collection advances, so a lease need not track individual blocks. A lease
// with `isCache` protects nothing.
import type { CID } from 'multiformats/cid'
import type { Lease, LeaseOptions } from '../../core/ports.ts'

/**
 * A lease allocates nothing but itself. Every gateway request takes one, and further allocations would cost more than
 * reading a small file.
 */
export class StoreLease implements Lease {
  readonly reason: string
  readonly generation: number
  readonly isHeld: boolean
  readonly isHeldNext: boolean
  readonly isForPin: boolean
  readonly isOnlyLimited: boolean
  readonly pinRoots: CID[] | undefined
  readonly isCache: boolean
  readonly isLasting: boolean
  readonly isUnpinned: boolean
  readonly isForLink: boolean
  readonly beforeWrite: LeaseOptions['beforeWrite']
  newBytes = 0
  readonly #end: (lease: StoreLease) => void

  constructor(
    reason: string,
    {
      isHeld = false,
      isHeldNext = false,
      isForPin = isHeldNext,
      isOnlyLimited = false,
      isCache = false,
      isLasting = false,
      isUnpinned = false,
      isForLink = false,
      beforeWrite,
    }: LeaseOptions,
    { generation, end }: { generation: number; end: (lease: StoreLease) => void },
  ) {
    this.reason = reason
    this.generation = generation
    this.isHeld = isHeld
    this.isHeldNext = isHeldNext
    this.isForPin = isForPin
    this.isOnlyLimited = isOnlyLimited
    this.pinRoots = isForPin ? [] : undefined
    this.isCache = isCache
    this.isLasting = isLasting
    this.isUnpinned = isUnpinned
    this.isForLink = isForLink
    this.beforeWrite = beforeWrite
    this.#end = end
  }

  [Symbol.dispose](): void {
    this.#end(this)
  }
}
