// The unread changes of a topic's subscribers. A slow reader still learns that a subscriber has left and returned,
// which is its cue to send what that peer has missed. A peer that came and went unseen is omitted, so the queue is no
// longer than twice the number of subscribers.
import { abortable } from '../../base/abort.ts'
import type { SubscriberChange } from './types.ts'

export class SubscriberChanges {
  readonly #unread: SubscriberChange[] = []
  #present: ReadonlySet<string> = new Set()
  #arrived = Promise.withResolvers<void>()

  update(subscribers: readonly string[]): void {
    const present = new Set(subscribers)

    // For a peer that has left, an unread change can only end with its arrival. Cancel that instead of adding one.
    for (const peerId of this.#present.difference(present)) {
      const unreadArrivalIndex = this.#unread.findLastIndex((change) => change.peerId === peerId)
      if (unreadArrivalIndex >= 0) this.#unread.splice(unreadArrivalIndex, 1)
      else this.#unread.push({ peerId, subscribed: false })
    }
    for (const peerId of present.difference(this.#present)) this.#unread.push({ peerId, subscribed: true })

    this.#present = present
    if (this.#unread.length > 0) this.#arrived.resolve()
  }

  async next(signal: AbortSignal): Promise<SubscriberChange> {
    for (;;) {
      const change = this.#unread.shift()
      if (change) return change

      this.#arrived = Promise.withResolvers()
      await abortable(this.#arrived.promise, signal)
    }
  }
}
