// Flow control for gossip. gossipsub queues whatever it is given, and resets a peer's only stream when the queue
// overflows. To prevent that, each peer's queue has three thresholds in `networkLimits`, from the lowest:
// - `topicQueueBytesPaced`: the queue counts as full, and an application that publishes waits for it to drain.
// - `topicQueueBytesMax`: applications' messages to this peer are dropped, which leaves room for potluck's own.
// - `gossipQueueBytesMax`: potluck's own messages are dropped too.
import type { Stream } from '@libp2p/interface'
import { type Abortable, abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { Turns, TurnsByKey } from '../../../base/turns.ts'
import { times } from '../../../core/times.ts'
import { filterGossip, type Gossip } from '../libp2p/internals.ts'
import { networkLimits, networkTimes } from '../limits.ts'

const isOwnTopic = (topic: string): boolean => topic.startsWith('potluck/') && !topic.startsWith('potluck/app/')

export class SendQueues {
  readonly #gossip: Gossip
  readonly #clock: Clock
  readonly #turnsByTopic = new TurnsByKey<string>()
  /** Serializes sending. Signing is asynchronous, so otherwise many messages could all see the same free room. */
  readonly #sendTurns = new Turns()
  /** Streams that did not drain in time. Nobody waits for them until they are empty. */
  readonly #lagging = new WeakSet<Stream>()

  constructor(gossip: Gossip, clock: Clock) {
    this.#gossip = gossip
    this.#clock = clock

    filterGossip(gossip, (stream, topic) => {
      const { gossipQueueBytesMax, topicQueueBytesMax } = networkLimits
      const queueBytesMax = isOwnTopic(topic) ? gossipQueueBytesMax : topicQueueBytesMax
      return stream.writeBufferLength < queueBytesMax
    })
  }

  /** Calls `send` once the subscribers have room. The messages of a topic keep their order. */
  whenReady<T>(topic: string, send: () => Promise<T>, { signal }: Abortable): Promise<T> {
    const sending = this.#turnsByTopic.run(topic, () => this.#waitAndSend(topic, send, signal))
    return abortable(sending, signal)
  }

  /** Waits outside `#sendTurns`, so that a full queue of this topic does not hold up the other topics. */
  async #waitAndSend<T>(topic: string, send: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    const sendIfReady = async (): Promise<{ result: T } | undefined> => {
      signal?.throwIfAborted()
      if (this.#queuesOf(topic).full.length > 0) return undefined

      return { result: await send() }
    }

    for (;;) {
      const sent = await this.#sendTurns.run(sendIfReady)
      if (sent) return sent.result

      const { full } = this.#queuesOf(topic)
      await Promise.all(full.map((stream) => this.#drainOrGiveUp(stream, topic)))
    }
  }

  /** The full queues of the topic's subscribers, and whether any has room. Lagging streams are left out of both. */
  #queuesOf(topic: string): { full: Stream[]; isAnyReady: boolean } {
    const { streamsOutbound } = this.#gossip
    const streams = this.#gossip.getSubscribers(topic).flatMap((id) => streamsOutbound.get(`${id}`)?.rawStream ?? [])
    this.#clearLaggingIfEmpty(streams)

    const notLagging = streams.filter((stream) => !this.#lagging.has(stream))
    const full = notLagging.filter((stream) => stream.writeBufferLength > networkLimits.topicQueueBytesPaced)
    return { full, isAnyReady: full.length < notLagging.length }
  }

  #clearLaggingIfEmpty(streams: readonly Stream[]): void {
    for (const stream of streams) {
      if (stream.writeBufferLength === 0) this.#lagging.delete(stream)
    }
  }

  /**
   * Waits until half of the queue has drained, so that a peer cannot set the pace by taking a few bytes at a time.
   * Gives up, and marks the stream as lagging, if it closes, stalls, or keeps another subscriber waiting.
   */
  async #drainOrGiveUp(stream: Stream, topic: string): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const check = (): void => {
      if (stream.writeBufferLength <= networkLimits.topicQueueBytesPaced / 2) resolve(true)
    }
    // The stream writes in a listener of its own, which may run after this one.
    const onDrain = (): void => queueMicrotask(check)
    const giveUp = (): void => resolve(false)
    const stopWatching = this.#limitWait(topic, giveUp)
    stream.addEventListener('drain', onDrain)
    stream.addEventListener('close', giveUp)

    const hasDrained = await promise
    if (!hasDrained) this.#lagging.add(stream)

    stopWatching()
    stream.removeEventListener('drain', onDrain)
    stream.removeEventListener('close', giveUp)
  }

  /**
   * Checks periodically whether to stop waiting for a full queue. Calls `giveUp` after `times.stallMs`, or as soon as
   * another subscriber has room and so is kept waiting. Returns a function that cancels the checks.
   */
  #limitWait(topic: string, giveUp: () => void): () => void {
    const intervalMs = networkTimes.slowSubscriberMs
    let waitedMs = 0
    let cancelTimer: () => void

    const check = (): void => {
      waitedMs += intervalMs
      if (waitedMs >= times.stallMs || this.#queuesOf(topic).isAnyReady) giveUp()
      else cancelTimer = this.#clock.timer(intervalMs, check)
    }

    // The first check is delayed too: a burst fills all queues at once, so a slow subscriber shows only after a while.
    cancelTimer = this.#clock.timer(intervalMs, check)
    return () => cancelTimer()
  }
}
