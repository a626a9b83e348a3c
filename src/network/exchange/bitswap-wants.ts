// Our wantlist at one Bitswap peer: the blocks that all our fetches together have requested from it. Kubo's Bitswap
// library, boxo, silently drops a peer's wants beyond 1,024, so further ones wait here until earlier ones are answered.
// It does no I/O.
import type { CID } from 'multiformats/cid'
import { keyOfBlock } from '../../core/block.ts'
import type { WantEntry } from './bitswap-message.ts'
import { exchangeLimits } from './limits.ts'

export class Wantlist {
  /** Wants that the peer has, or gets with the next message. */
  readonly #listed = new Map<string, WantEntry>()
  /** Wants that wait for room in `#listed`. */
  readonly #heldBack = new Map<string, WantEntry>()
  /** The changes for the next message. Only the latest per block is kept, since a message does not preserve order. */
  readonly unsent = new Map<string, WantEntry>()

  get isEmpty(): boolean {
    return this.#listed.size === 0
  }

  add(cid: CID, requestedType: WantEntry['type']): void {
    const key = keyOfBlock(cid)
    const existingWant = this.#listed.get(key) ?? this.#heldBack.get(key)
    const type = existingWant?.type === 'block' ? 'block' : requestedType
    const want = { cid, type, cancel: false, sendDontHave: true }

    // A `have` question comes from a search, which waits only briefly. So it may fill the list up to the peer's limit,
    // whereas requests for blocks leave a margin.
    const listedMax = requestedType === 'have' ? exchangeLimits.bitswapWantsMax : exchangeLimits.bitswapListedMax
    if (this.#listed.has(key) || this.#listed.size < listedMax) this.#list(key, want)
    else this.#heldBack.set(key, want)
  }

  /** Removes a want. The peer is told, unless it has sent the block and so has removed the want itself. */
  remove(cid: CID, { isReceived }: { isReceived: boolean }): void {
    const key = keyOfBlock(cid)
    this.#heldBack.delete(key)
    const wasListed = this.#listed.delete(key)
    if (!wasListed) return

    if (isReceived) this.unsent.delete(key)
    else this.unsent.set(key, { cid, type: 'block', cancel: true, sendDontHave: false })
  }

  /** Lists as many of the waiting wants as there is room for. */
  refill(): void {
    for (const [key, want] of this.#heldBack) {
      if (this.#listed.size >= exchangeLimits.bitswapListedMax) return
      this.#list(key, want)
    }
  }

  /** Sends all listed wants again, for a peer that has a lower limit or has lost them. */
  repeat(): void {
    for (const [key, want] of this.#listed) this.unsent.set(key, want)
  }

  #list(key: string, want: WantEntry): void {
    this.#heldBack.delete(key)
    this.#listed.set(key, want)
    this.unsent.set(key, want)
  }
}
