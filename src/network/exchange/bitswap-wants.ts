// Our wantlist at one Bitswap peer, for all fetches together. boxo, and so Kubo, silently drops a peer's wants beyond
// 1,024, so further ones wait here until earlier ones are answered. It does no I/O.
import type { CID } from 'multiformats/cid'
import { keyOfBlock } from '../../core/block.ts'
import type { WantEntry } from './bitswap-message.ts'
import { exchangeLimits } from './limits.ts'

export class Wantlist {
  /** Wants that the peer has, or gets with the next message. */
  readonly #listed = new Map<string, WantEntry>()
  readonly #heldBack = new Map<string, WantEntry>()
  /** The changes for the next message. Only the latest per block is kept, since a message does not preserve order. */
  readonly unsent = new Map<string, WantEntry>()

  get isEmpty(): boolean {
    return this.#listed.size === 0
  }

  add(cid: CID, asked: WantEntry['type']): void {
    const name = keyOfBlock(cid)
    const before = this.#listed.get(name) ?? this.#heldBack.get(name)
    const type = before?.type === 'block' ? 'block' : asked
    const want = { cid, type, cancel: false, sendDontHave: true }

    // A search waits only briefly for its answer, so it may use the margin.
    const most = asked === 'have' ? exchangeLimits.bitswapWantsMax : exchangeLimits.bitswapListedMax
    if (this.#listed.has(name) || this.#listed.size < most) this.#list(name, want)
    else this.#heldBack.set(name, want)
  }

  /** Removes a want. The peer is told, unless it has sent the block and so has removed the want itself. */
  remove(cid: CID, { isReceived }: { isReceived: boolean }): void {
    const name = keyOfBlock(cid)
    this.#heldBack.delete(name)
    if (!this.#listed.delete(name)) return

    if (isReceived) this.unsent.delete(name)
    else this.unsent.set(name, { cid, type: 'block', cancel: true, sendDontHave: false })
  }

  /** Lists as many of the waiting wants as there is room for. */
  refill(): void {
    for (const [name, want] of this.#heldBack) {
      if (this.#listed.size >= exchangeLimits.bitswapListedMax) return
      this.#list(name, want)
    }
  }

  /** Sends all listed wants again, for a peer that has a lower limit or has lost them. */
  repeat(): void {
    for (const [name, want] of this.#listed) this.unsent.set(name, want)
  }

  #list(name: string, want: WantEntry): void {
    this.#heldBack.delete(name)
    this.#listed.set(name, want)
    this.unsent.set(name, want)
  }
}
