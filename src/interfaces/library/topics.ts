// An application's own topics, over the peer's gossipsub. Messages are signed, and in a private network encrypted for
// its members. Delivery is best effort. In the open network, subscribers are found through the DHT and hubs.
import { abortable } from '../../base/abort.ts'
import { Lru } from '../../base/lru.ts'
import { sha256Text } from '../../core/block.ts'
import type { PeerId } from '../../core/peer.ts'
import { formatSize } from '../../core/units.ts'
import { NetError } from '../../network/p2p/errors.ts'
import type { GossipBroadcast } from '../../network/p2p/gossip/broadcast.ts'
import { TopicDiscovery } from '../../network/routing/topics/discovery.ts'
import { NodeError } from '../../peer/home/errors.ts'
import type { Online, OnlineDeps } from '../../peer/node/online.ts'
import type { OnlineLifecycle } from '../../peer/node/online-lifecycle.ts'
import { isPrivate, mayTalkTo, requireParticipant } from './audience.ts'
import { SubscriberChanges } from './subscriber-changes.ts'
import type { SubscriberChange, TopicMessage, TopicOptions } from './types.ts'

const topicLimits = {
  nameBytesMax: 256,
  /** Applications share a stream with the cluster's own messages, which a large message would delay. */
  messageBytesMax: 256 * 1024,
  /** Limited because each subscribed topic is announced to every connected peer. */
  topicsMax: 256,
  /** The buffer size of each subscription. When it is full, the oldest messages are dropped. */
  unreadBytesMax: 4 * 1024 * 1024,
  /** The memory that a message uses in addition to its data. */
  overheadBytes: 256,
}

interface TopicsDeps extends Pick<OnlineDeps, 'clock' | 'log'> {
  needOnline: () => Online
  /** Calls back whenever the peer goes online, and calls the callback's result when it goes offline. */
  follow: OnlineLifecycle['follow']
}

export class Topics {
  readonly #deps: TopicsDeps
  readonly #subscriptionCounts = new Map<string, number>()
  /** Undefined while the peer is offline, and in a private network, whose members are connected anyway. */
  #discovery: TopicDiscovery | undefined

  constructor(deps: TopicsDeps) {
    this.#deps = deps
    // This comes before every subscription's `follow`, so those find the new discovery.
    deps.follow((online) => this.#startDiscovery(online))
  }

  async publish(topic: string, data: Uint8Array, options: TopicOptions): Promise<{ recipients: number }> {
    requireTopic(topic)
    const online = requireParticipant(this.#deps.needOnline())
    if (data.byteLength > topicLimits.messageBytesMax)
      throw new NetError(
        'GOSSIP_TOO_LARGE',
        `a message can have at most ${formatSize(topicLimits.messageBytesMax)}; add the data and publish its CID`,
      )

    // A subscription decides for its topic, also against discovery.
    const mayDiscover = options.discover !== false && !this.#subscriptionCounts.has(topic)
    if (mayDiscover) await this.#discovery?.beforePublish(topic, options)

    const recipients = await gossipOf(online).publishPaced(wireName(online, topic), data, options)
    return { recipients }
  }

  async *subscribe(
    topic: string,
    { signal, discover }: TopicOptions & { signal: AbortSignal },
  ): AsyncGenerator<TopicMessage> {
    requireTopic(topic)
    requireParticipant(this.#deps.needOnline())

    const { messageBytesMax, topicsMax } = topicLimits
    if (!this.#subscriptionCounts.has(topic) && this.#subscriptionCounts.size >= topicsMax)
      throw new NodeError('REQUESTS_FULL', `a peer can subscribe to at most ${topicsMax} topics`)

    const unread = new UnreadMessages()
    const unsubscribe = this.#deps.follow((online) =>
      gossipOf(online).subscribe(wireName(online, topic), ({ from, bytes }) => {
        if (bytes.byteLength > messageBytesMax || !mayTalkTo(online, from)) return

        unread.add({ from, data: new Uint8Array(bytes) })
      }),
    )

    const stopDiscovery = this.#deps.follow(() => {
      const stop = discover === false ? undefined : this.#discovery?.subscribe(topic)
      return () => stop?.()
    })

    this.#changeSubscriptionCount(topic, 1)
    try {
      for (;;) {
        await unread.waitForArrival(signal)
        for (let message = unread.takeOldest(); message; message = unread.takeOldest()) yield message
      }
    } finally {
      this.#changeSubscriptionCount(topic, -1)
      stopDiscovery()
      unsubscribe()
    }
  }

  async subscribers(topic: string): Promise<PeerId[]> {
    requireTopic(topic)
    return subscribersOf(requireParticipant(this.#deps.needOnline()), topic)
  }

  async *watchSubscribers(topic: string, { signal }: { signal: AbortSignal }): AsyncGenerator<SubscriberChange> {
    requireTopic(topic)
    requireParticipant(this.#deps.needOnline())
    const changes = new SubscriberChanges()

    const stop = this.#deps.follow((online) => {
      const update = (): void => changes.update(subscribersOf(online, topic))
      const stopGossip = gossipOf(online).subscriptionChanges.add(update)
      const stopMembers = online.components.circles.readable.membership.onChange(update)
      update()

      return () => {
        stopGossip()
        stopMembers()
        changes.update([])
      }
    })

    try {
      for (;;) yield await changes.next(signal)
    } finally {
      stop()
    }
  }

  /** Returns a function that stops it. */
  #startDiscovery(online: Online): () => void {
    if (isPrivate(online)) return () => {}

    const { clock, log } = this.#deps
    const { host, hubs } = online
    const discovery = new TopicDiscovery({
      network: host.network,
      dht: host.dht,
      hubs,
      subscribersOf: (topic) => subscribersOf(online, topic),
      clock,
      log,
    })
    const stopListening = gossipOf(online).subscriptionChanges.add(() => discovery.onSubscribersChange())
    this.#discovery = discovery

    return () => {
      this.#discovery = undefined
      stopListening()
      discovery.stop()
    }
  }

  #changeSubscriptionCount(topic: string, change: number): void {
    const count = (this.#subscriptionCounts.get(topic) ?? 0) + change
    if (count > 0) this.#subscriptionCounts.set(topic, count)
    else this.#subscriptionCounts.delete(topic)
  }
}

/** The messages that one subscriber has not read yet. When the queue is full, the oldest are dropped. */
class UnreadMessages {
  /** The LRU cache serves as a bounded queue: it iterates from the oldest message, and evicts that one first. */
  readonly #queue = new Lru<number, TopicMessage>(
    topicLimits.unreadBytesMax,
    ({ data }) => data.byteLength + topicLimits.overheadBytes,
  )
  #nextNumber = 0
  #arrived = Promise.withResolvers<void>()

  add(message: TopicMessage): void {
    this.#queue.set(this.#nextNumber++, message)
    this.#arrived.resolve()
  }

  /** Resolves once a message has been added since the previous wait. */
  async waitForArrival(signal: AbortSignal): Promise<void> {
    await abortable(this.#arrived.promise, signal)
    this.#arrived = Promise.withResolvers()
  }

  takeOldest(): TopicMessage | undefined {
    // Use a new iterator for each message: an open one would keep the queue's old hash tables in memory.
    const [oldest] = this.#queue
    if (!oldest) return undefined

    const [number, message] = oldest
    this.#queue.delete(number)
    return message
  }
}

/** Only the simulator has another kind of broadcast, and it runs no library peers. */
function gossipOf({ host }: Online): GossipBroadcast {
  return host.broadcast as GossipBroadcast
}

function subscribersOf(online: Online, topic: string): PeerId[] {
  return gossipOf(online)
    .listenersTo(wireName(online, topic))
    .filter((peer) => mayTalkTo(online, peer))
}

/**
 * The topic's name on the wire. In a private network it is hashed, because hubs and storage machines see subscriptions.
 * In the open network it is unchanged, so that other programs can use the same topic.
 */
function wireName(online: Online, topic: string): string {
  return isPrivate(online) ? `potluck/app/${sha256Text(topic, 'hex')}` : topic
}

function requireTopic(topic: string): void {
  const isValid = topic !== '' && topic.isWellFormed() && Buffer.byteLength(topic) <= topicLimits.nameBytesMax
  if (!isValid)
    throw new NodeError('REQUEST_INVALID', `a topic must have 1 to ${topicLimits.nameBytesMax} bytes of valid text`)

  // Skip leading byte order marks: some decoders drop them, which could turn the topic into a reserved one.
  if (/^\ufeff*\/?potluck\//.test(topic))
    throw new NodeError('REQUEST_INVALID', "topics that begin with 'potluck/' are reserved")
}
