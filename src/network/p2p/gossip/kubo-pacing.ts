// Spaces out the messages that go to a Kubo. Since 0.40 it validates messages in parallel, and ignores one that it
// finishes after a later one of the same author, so it would lose a third of a burst. Each Kubo has a queue of its own,
// for which neither the publisher nor another subscriber waits.
import type { IdentifyResult, Libp2p, PeerId } from '@libp2p/interface'
import type { Clock } from '../../../base/clock.ts'
import { divertGossip, type Gossip } from '../libp2p/internals.ts'

/**
 * An idle Kubo validates a message within the shortest gap, and a busy one can need the longest. The gaps are as long as
 * they can be for a queue to drain in `drainMs`.
 */
const gaps = { leastMs: 5, mostMs: 40, drainMs: 1_000 }
/** Ten seconds of messages, or less if they are large. Further ones are dropped. */
const queueMax = { messages: 2_000, bytes: 4 * 1024 * 1024 }

interface PacingDeps {
  node: Pick<Libp2p, 'addEventListener'>
  gossip: Gossip
  clock: Clock
}

/** Returns a function that stops the pacing, and sends what is left at once. */
export function paceGossipToKubo({ node, gossip, clock }: PacingDeps): () => void {
  const queues = new Map<string, PacedQueue>()
  const listening = new AbortController()

  const onIdentify = ({ detail: { peerId, agentVersion } }: CustomEvent<IdentifyResult>): void => {
    const peer = peerId.toString()
    if (agentVersion?.startsWith('kubo/') && !queues.has(peer)) queues.set(peer, new PacedQueue(clock))
  }
  const onDisconnect = ({ detail }: CustomEvent<PeerId>): void => {
    queues.get(detail.toString())?.flush()
    queues.delete(detail.toString())
  }
  node.addEventListener('peer:identify', onIdentify, { signal: listening.signal })
  node.addEventListener('peer:disconnect', onDisconnect, { signal: listening.signal })

  divertGossip(gossip, (peer) => queues.get(peer))

  return () => {
    listening.abort()
    for (const queue of queues.values()) queue.flush()
    queues.clear()
  }
}

class PacedQueue {
  readonly #clock: Clock
  readonly #waiting: { sizeBytes: number; send: () => void }[] = []
  #waitingBytes = 0
  /** Set during the gap after a message. */
  #cancelGap: (() => void) | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** False if the message is dropped. */
  add(sizeBytes: number, send: () => void): boolean {
    if (this.#waiting.length >= queueMax.messages || this.#waitingBytes >= queueMax.bytes) return false

    this.#waiting.push({ sizeBytes, send })
    this.#waitingBytes += sizeBytes
    if (!this.#cancelGap) this.#sendNext()
    return true
  }

  flush(): void {
    this.#cancelGap?.()
    for (const { send } of this.#waiting.splice(0)) send()
  }

  #sendNext(): void {
    const next = this.#waiting.shift()
    const gapMs = Math.max(gaps.leastMs, Math.min(gaps.drainMs / this.#waiting.length, gaps.mostMs))
    this.#cancelGap = next && this.#clock.timer(gapMs, () => this.#sendNext())
    if (!next) return

    this.#waitingBytes -= next.sizeBytes
    next.send()
  }
}
