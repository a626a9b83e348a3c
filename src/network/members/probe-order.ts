// The order in which members are probed: a list that is reshuffled after each pass, so that peers use different orders.
// Each pass visits all members. New members are inserted at a random position.
import type { Random } from '../../base/random.ts'
import type { PeerId } from '../../core/peer.ts'

export class ProbeOrder {
  readonly #random: Random
  readonly #order: PeerId[] = []
  #nextIndex = 0

  constructor(random: Random) {
    this.#random = random
  }

  add(peer: PeerId): void {
    this.#order.splice(this.#randomIndexBelow(this.#order.length + 1), 0, peer)
  }

  remove(peer: PeerId): void {
    const index = this.#order.indexOf(peer)
    if (index < 0) return
    this.#order.splice(index, 1)
    if (index < this.#nextIndex) this.#nextIndex--
  }

  /** The next members that satisfy `isFit`: at most `count`, without duplicates. */
  next(count: number, isFit: (peer: PeerId) => boolean): PeerId[] {
    const chosen: PeerId[] = []
    for (let seen = 0; seen < this.#order.length && chosen.length < count; seen++) {
      if (this.#nextIndex >= this.#order.length) this.#shuffle()
      const peer = this.#order[this.#nextIndex++]!
      if (isFit(peer) && !chosen.includes(peer)) chosen.push(peer)
    }
    return chosen
  }

  /** Up to `count` members that satisfy `isFit`, from a random position. Does not advance the pass. */
  sample(count: number, isFit: (peer: PeerId) => boolean): PeerId[] {
    const chosen: PeerId[] = []
    const start = this.#randomIndexBelow(this.#order.length)
    for (let step = 0; step < this.#order.length && chosen.length < count; step++) {
      const peer = this.#order[(start + step) % this.#order.length]!
      if (isFit(peer)) chosen.push(peer)
    }
    return chosen
  }

  // The Fisher-Yates shuffle.
  #shuffle(): void {
    for (let last = this.#order.length - 1; last > 0; last--) {
      const other = this.#randomIndexBelow(last + 1)
      const peer = this.#order[last]!
      this.#order[last] = this.#order[other]!
      this.#order[other] = peer
    }
    this.#nextIndex = 0
  }

  #randomIndexBelow(end: number): number {
    return Math.floor(this.#random.unit() * end)
  }
}
