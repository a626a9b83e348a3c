// A lease of the store: no collection takes what was written or touched in its generation, or a later one, until it ends. It knows
// nothing of blocks itself.
import type { Lease, LeaseOptions } from '../../core/ports.ts'

/** Every request to a gateway takes one: an object with parts of its own would cost it more than reading a small file. */
export class StoreLease implements Lease {
  readonly reason: string
  readonly generation: number
  readonly isHeld: boolean
  readonly isCache: boolean
  readonly isLasting: boolean
  newBytes = 0
  readonly #end: (lease: StoreLease) => void

  constructor(
    reason: string,
    { isHeld = false, isCache = false, isLasting = false }: LeaseOptions,
    { generation, end }: { generation: number; end: (lease: StoreLease) => void },
  ) {
    this.reason = reason
    this.generation = generation
    this.isHeld = isHeld
    this.isCache = isCache
    this.isLasting = isLasting
    this.#end = end
  }

  [Symbol.dispose](): void {
    this.#end(this)
  }
}
