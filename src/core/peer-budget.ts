// Limits the memory used on behalf of other peers, per peer and in total, across all protocols and streams. Requests
// that do not fit wait, and peers are served round-robin. Each peer's share shrinks as the budget fills, so that room
// remains for the next peer.
import type { PeerId } from './peer.ts'

interface Waiting {
  amount: number
  admit: () => void
  refuse: (reason: unknown) => void
}

/** A peer may hold at most the unused budget divided by this. A peer that holds nothing may take all that is unused. */
const sharesLeft = 4

/** Tracks the budget that one task has taken for a peer. Disposing of it releases the remainder. */
export class Share implements Disposable {
  readonly #budget: PeerBudget
  readonly #peer: PeerId
  #taken = 0

  constructor(budget: PeerBudget, peer: PeerId) {
    this.#budget = budget
    this.#peer = peer
  }

  tryTake(amount: number): boolean {
    const isTaken = this.#budget.tryTake(this.#peer, amount)
    if (isTaken) this.#taken += amount
    return isTaken
  }

  async take(amount: number, options: { signal: AbortSignal }): Promise<void> {
    await this.#budget.take(this.#peer, amount, options)
    this.#taken += amount
  }

  /** Releases at most the amount still held, so a late call after disposal has no effect. */
  giveBack(amount = this.#taken): void {
    const back = Math.min(amount, this.#taken)
    this.#taken -= back
    this.#budget.giveBack(this.#peer, back)
  }

  [Symbol.dispose](): void {
    this.giveBack()
  }
}

export class PeerBudget {
  readonly #most: number
  readonly #each: number
  readonly #taken = new Map<PeerId, number>()
  readonly #waiting = new Map<PeerId, Set<Waiting>>()
  #all = 0

  /** `most` for all peers together, `each` for one of them. */
  constructor({ most, each }: { most: number; each: number }) {
    this.#most = most
    this.#each = each
  }

  /** What all peers have taken. */
  get taken(): number {
    return this.#all
  }

  takenBy(peer: PeerId): number {
    return this.#taken.get(peer) ?? 0
  }

  share(peer: PeerId): Share {
    return new Share(this, peer)
  }

  /** Takes the amount if it fits now and no earlier request of this peer is waiting. */
  tryTake(peer: PeerId, amount: number): boolean {
    if (amount === 0) return true
    if (this.#waiting.has(peer) || !this.#fits(peer, amount)) return false

    this.#add(peer, amount)
    return true
  }

  /** Waits until the amount fits, and takes it. If aborted, it rejects with the signal's reason and takes nothing. */
  async take(peer: PeerId, amount: number, { signal }: { signal: AbortSignal }): Promise<void> {
    signal.throwIfAborted()
    if (this.tryTake(peer, amount)) return

    const queue = this.#waiting.get(peer) ?? new Set()
    this.#waiting.set(peer, queue)

    await new Promise<void>((resolve, reject) => {
      const end = (how: () => void) => {
        signal.removeEventListener('abort', onAbort)
        how()
      }
      const onAbort = () => waiting.refuse(signal.reason)
      const waiting: Waiting = {
        amount,
        admit: () => end(resolve),
        refuse: (reason) => {
          this.#leave(peer, waiting)
          end(() => reject(reason))
          this.#admit()
        },
      }

      signal.addEventListener('abort', onAbort, { once: true })
      queue.add(waiting)
    })
  }

  /** Rejects all waiting requests of an uncooperative peer with the reason. */
  refuse(peer: PeerId, reason: unknown): void {
    for (const waiting of [...(this.#waiting.get(peer) ?? [])]) waiting.refuse(reason)
  }

  giveBack(peer: PeerId, amount: number): void {
    this.#add(peer, -amount)
    this.#admit()
  }

  #fits(peer: PeerId, amount: number): boolean {
    const free = this.#most - this.#all
    if (amount > free) return false

    const held = this.takenBy(peer)
    const share = Math.min(this.#each, free / sharesLeft)
    return held === 0 || held + amount <= share
  }

  #add(peer: PeerId, amount: number): void {
    this.#all += amount

    const held = this.takenBy(peer) + amount
    if (held > 0) this.#taken.set(peer, held)
    else this.#taken.delete(peer)
  }

  // Round-robin: a peer moves to the end of the queue when one of its requests is admitted.
  #admit(): void {
    for (const [peer, queue] of this.#waiting) {
      const [first] = queue
      if (!first || !this.#fits(peer, first.amount)) continue

      this.#add(peer, first.amount)
      this.#leave(peer, first)
      if (queue.size > 0) {
        this.#waiting.delete(peer)
        this.#waiting.set(peer, queue)
      }
      first.admit()
    }
  }

  #leave(peer: PeerId, waiting: Waiting): void {
    const queue = this.#waiting.get(peer)
    queue?.delete(waiting)
    if (queue?.size === 0) this.#waiting.delete(peer)
  }
}
