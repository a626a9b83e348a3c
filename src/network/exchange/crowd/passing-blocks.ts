// What a helper can pass on besides its stored blocks: the blocks that it is receiving, and those that it has just
// received. These reach the store late or never, for example in a lean or private folder. Like stored blocks, they are
// verified by the peer that receives them.

import type { CID } from 'multiformats/cid'
import { free } from '../../../base/bytes.ts'
import type { Clock } from '../../../base/clock.ts'
import { Lru } from '../../../base/lru.ts'
import { keyOfBlock } from '../../../core/block.ts'
import { crowdLimits, crowdTimes } from './limits.ts'

/** Memory charged for each block in addition to its bytes. */
const entryBytes = 256

export class PassingBlocks {
  readonly #clock: Clock
  readonly #received = new Lru<string, { bytes: Uint8Array; atMs: number }>(
    crowdLimits.recentBytesMax,
    ({ bytes }) => bytes.byteLength + entryBytes,
  )
  /** The requested blocks. The promise is made only when another peer waits. */
  readonly #coming = new Map<string, PromiseWithResolvers<void> | undefined>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Records a request. `settle` must follow. */
  expect(cid: CID): void {
    const key = keyOfBlock(cid)
    this.#coming.set(key, this.#coming.get(key))
  }

  /** Ends a request, and keeps a copy of the block if it has arrived. */
  settle(cid: CID, bytes: Uint8Array | undefined): void {
    const key = keyOfBlock(cid)
    if (bytes) this.#keep(key, bytes)

    this.#coming.get(key)?.resolve()
    this.#coming.delete(key)
  }

  /** Resolves when the request for the block has ended. Undefined if there is none. */
  arrival(cid: CID): Promise<void> | undefined {
    const key = keyOfBlock(cid)
    if (!this.#coming.has(key)) return undefined

    const arrival = this.#coming.get(key) ?? Promise.withResolvers<void>()
    this.#coming.set(key, arrival)
    return arrival.promise
  }

  /** The bytes are valid only until the next block arrives. A block expires, because its user may have deleted it. */
  get(cid: CID): Uint8Array | undefined {
    const received = this.#received.peek(keyOfBlock(cid))
    return received && this.#clock.monotonicMs() - received.atMs < crowdTimes.lingerMs ? received.bytes : undefined
  }

  clear(): void {
    for (const [key] of this.#received) this.#received.delete(key)
  }

  #keep(key: string, bytes: Uint8Array): void {
    const evicted = this.#received.set(key, { bytes: new Uint8Array(bytes), atMs: this.#clock.monotonicMs() })
    for (const [, block] of evicted) free(block.bytes)
  }
}
