// A "helper" is a peer that passes blocks on to others that fetch the same content. Besides its stored blocks, it can
// pass on those tracked here: the blocks that it is receiving, and those that it has just received. These reach the
// store late or never, for example in a lean or private folder. Like stored blocks, they are verified by their
// receiver.

import type { CID } from 'multiformats/cid'
import { free } from '../../../base/bytes.ts'
import type { Clock } from '../../../base/clock.ts'
import { Lru } from '../../../base/lru.ts'
import { keyOfBlock } from '../../../core/block.ts'
import type { BlockStore } from '../../../core/ports.ts'
import { crowdLimits, crowdTimes } from './limits.ts'

/** Memory charged for each block in addition to its bytes. */
const entryBytes = 256

interface Received {
  readonly cid: CID
  readonly bytes: Uint8Array
  readonly atMs: number
  /** How many other fetchers may still ask for the block. */
  takersLeft: number
}

export class PassingBlocks {
  readonly #clock: Clock
  readonly #store: Pick<BlockStore, 'has'>
  readonly #received = new Lru<string, Received>(
    crowdLimits.recentBytesMax,
    ({ bytes }) => bytes.byteLength + entryBytes,
  )
  /** The requested blocks. The promise is made only when another peer waits. */
  readonly #coming = new Map<string, PromiseWithResolvers<void> | undefined>()

  constructor(clock: Clock, store: Pick<BlockStore, 'has'>) {
    this.#clock = clock
    this.#store = store
  }

  /** Records a request. `settle` must follow. */
  expect(cid: CID): void {
    const key = keyOfBlock(cid)
    if (!this.#coming.has(key)) this.#coming.set(key, undefined)
  }

  /** Ends a request, and keeps a copy of the block if it has arrived and other fetchers (`takers`) may ask for it. */
  settle(cid: CID, bytes: Uint8Array | undefined, takers: number): void {
    const key = keyOfBlock(cid)
    if (bytes) this.#freeStored()
    if (bytes && takers > 0) this.#keep(cid, bytes, takers)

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

  /** Valid until the next `settle` or `passedOn`. A block expires, because its user may have deleted it. */
  get(cid: CID): Uint8Array | undefined {
    const received = this.#received.peek(keyOfBlock(cid))
    if (!received) return undefined

    const ageMs = this.#clock.monotonicMs() - received.atMs
    return ageMs < crowdTimes.lingerMs ? received.bytes : undefined
  }

  /** Counts a fetcher that has taken the block, and frees the block after the last one. */
  passedOn(cid: CID): void {
    const key = keyOfBlock(cid)
    const received = this.#received.peek(key)
    if (!received) return

    received.takersLeft--
    if (received.takersLeft > 0) return

    this.#received.delete(key)
    free(received.bytes)
  }

  clear(): void {
    for (const [key] of this.#received) this.#received.delete(key)
  }

  /** Frees the oldest blocks that the store can serve by now. Blocks reach the store in about the order of arrival. */
  #freeStored(): void {
    for (const [key, { cid, bytes }] of this.#received) {
      if (!this.#store.has(cid)) return

      this.#received.delete(key)
      free(bytes)
    }
  }

  #keep(cid: CID, bytes: Uint8Array, takersLeft: number): void {
    const received = { cid, bytes: new Uint8Array(bytes), atMs: this.#clock.monotonicMs(), takersLeft }
    const evicted = this.#received.set(keyOfBlock(cid), received)
    for (const [, block] of evicted) free(block.bytes)
  }
}
