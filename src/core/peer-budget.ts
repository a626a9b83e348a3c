// Limits the memory used on behalf of other peers, per peer and in total, across all protocols and streams. Requests
// that do not fit wait, and peers are served round-robin. Each peer's share shrinks as the budget fills, so that room
// remains for the next peer.
import type { PeerId } from './peer.ts'

interface WaitingRequest {
  amount: number
  admit: () => void
  refuse: (reason: unknown) => void
}

/** A peer may hold at most the unused budget divided by this. A peer that holds nothing may take all that is unused. */
const shareDivisor = 4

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
  readonly #totalMax: number
  readonly #perPeerMax: number
  readonly #taken = new Map<PeerId, number>()
  readonly #waiting = new Map<PeerId, Set<WaitingRequest>>()
  #totalTaken = 0

  /** `most` for all peers together, `each` for one of them. */
  constructor({ most, each }: { most: number; each: number }) {
    this.#totalMax = most
    this.#perPeerMax = each
  }

  /** What all peers have taken. */
  get taken(): number {
    return this.#totalTaken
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

    await this.#enqueue(peer, amount, signal)
  }

  /** Queues a request behind the peer's earlier ones. Resolves when `#admitWaiting` has taken the amount for it. */
  #enqueue(peer: PeerId, amount: number, signal: AbortSignal): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>()

    const admit = (): void => {
      signal.removeEventListener('abort', onAbort)
      resolve()
    }
    const refuse = (reason: unknown): void => {
      this.#dequeue(peer, request)
      signal.removeEventListener('abort', onAbort)
      reject(reason)
      // The request behind this one may fit now.
      this.#admitWaiting()
    }
    const onAbort = (): void => refuse(signal.reason)
    const request: WaitingRequest = { amount, admit, refuse }

    const queue = this.#waiting.get(peer) ?? new Set()
    this.#waiting.set(peer, queue)
    queue.add(request)
    signal.addEventListener('abort', onAbort, { once: true })
    return promise
  }

  /** Rejects all waiting requests of an uncooperative peer with the reason. */
  refuse(peer: PeerId, reason: unknown): void {
    for (const request of [...(this.#waiting.get(peer) ?? [])]) request.refuse(reason)
  }

  giveBack(peer: PeerId, amount: number): void {
    this.#add(peer, -amount)
    this.#admitWaiting()
  }

  #fits(peer: PeerId, amount: number): boolean {
    const free = this.#totalMax - this.#totalTaken
    if (amount > free) return false

    const held = this.takenBy(peer)
    const share = Math.min(this.#perPeerMax, free / shareDivisor)
    return held === 0 || held + amount <= share
  }

  #add(peer: PeerId, amount: number): void {
    this.#totalTaken += amount

    const held = this.takenBy(peer) + amount
    if (held > 0) this.#taken.set(peer, held)
    else this.#taken.delete(peer)
  }

  // Round-robin: a peer moves to the end of the map when one of its requests is admitted. The loop then reaches it
  // again.
  #admitWaiting(): void {
    for (const [peer, queue] of this.#waiting) {
      const [first] = queue
      if (!first || !this.#fits(peer, first.amount)) continue

      this.#add(peer, first.amount)
      this.#dequeue(peer, first)
      if (queue.size > 0) {
        this.#waiting.delete(peer)
        this.#waiting.set(peer, queue)
      }
      first.admit()
    }
  }

  #dequeue(peer: PeerId, request: WaitingRequest): void {
    const queue = this.#waiting.get(peer)
    queue?.delete(request)
    if (queue?.size === 0) this.#waiting.delete(peer)
  }
}
