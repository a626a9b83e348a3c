// An application's own topics, over the peer's gossipsub. Messages are signed, and in a private network encrypted for its members.
// Delivery is best effort.
import { abortable } from '../../base/abort.ts'
import { Lru } from '../../base/lru.ts'
import { sha256Text } from '../../core/block.ts'
import { formatSize } from '../../core/units.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { NetError } from '../../network/p2p/errors.ts'
import type { Belonging } from '../../peer/node/online-lifecycle.ts'
import type { Online } from '../../peer/node/online.ts'
import { isPrivate, mayTalkTo, requireTakingPart } from './audience.ts'
import type { TopicMessage } from './types.ts'

const topicLimits = {
  nameBytesMax: 256,
  /** Messages share a stream with those of the cluster, which must not wait long behind one. */
  messageBytesMax: 256 * 1024,
  /** Every connected peer is told of each topic. */
  topicsMax: 256,
  /** For each subscription. Beyond it the oldest messages are dropped. */
  unreadBytesMax: 4 * 1024 * 1024,
  /** What a message takes in memory besides its data. */
  overheadBytes: 256,
}

interface TopicsDeps {
  needOnline: () => Online
  follow: Belonging['follow']
}

export class Topics {
  readonly #deps: TopicsDeps
  readonly #subscribers = new Map<string, number>()

  constructor(deps: TopicsDeps) {
    this.#deps = deps
  }

  async publish(topic: string, data: Uint8Array): Promise<{ recipients: number }> {
    requireTopic(topic)
    const online = requireTakingPart(this.#deps.needOnline())
    if (data.byteLength > topicLimits.messageBytesMax)
      throw new NetError(
        'GOSSIP_TOO_LARGE',
        `a message can have at most ${formatSize(topicLimits.messageBytesMax)}; add the data and publish its CID`,
      )
    return { recipients: await online.host.broadcast.publish(wireName(online, topic), data) }
  }

  async *subscribe(topic: string, { signal }: { signal: AbortSignal }): AsyncGenerator<TopicMessage> {
    requireTopic(topic)
    requireTakingPart(this.#deps.needOnline())
    const { unreadBytesMax, overheadBytes, messageBytesMax, topicsMax } = topicLimits
    if (!this.#subscribers.has(topic) && this.#subscribers.size >= topicsMax)
      throw new NodeError('REQUESTS_FULL', `a peer can subscribe to at most ${topicsMax} topics`)
    const unread = new Lru<number, TopicMessage>(unreadBytesMax, ({ data }) => data.byteLength + overheadBytes)
    let [count, arrived] = [0, Promise.withResolvers<void>()]
    const unsubscribe = this.#deps.follow((online) =>
      online.host.broadcast.subscribe(wireName(online, topic), ({ from, bytes }) => {
        if (bytes.byteLength > messageBytesMax || !mayTalkTo(online, from)) return
        unread.set(count++, { from, data: new Uint8Array(bytes) })
        arrived.resolve()
      }),
    )
    this.#count(topic, 1)
    try {
      for (;;) {
        await abortable(arrived.promise, signal)
        arrived = Promise.withResolvers()
        // An iterator of the queue that stayed open would keep its old tables alive.
        for (let [oldest] = unread; oldest; [oldest] = unread) {
          unread.delete(oldest[0])
          yield oldest[1]
        }
      }
    } finally {
      this.#count(topic, -1)
      unsubscribe()
    }
  }

  #count(topic: string, change: number): void {
    const count = (this.#subscribers.get(topic) ?? 0) + change
    if (count > 0) this.#subscribers.set(topic, count)
    else this.#subscribers.delete(topic)
  }
}

/** Hubs and storage machines see subscriptions. In the open network, other programs must be able to use the same name. */
function wireName(online: Online, topic: string): string {
  return isPrivate(online) ? `potluck/app/${sha256Text(topic, 'hex')}` : topic
}

function requireTopic(topic: string): void {
  if (topic === '' || !topic.isWellFormed() || Buffer.byteLength(topic) > topicLimits.nameBytesMax)
    throw new NodeError('REQUEST_INVALID', `a topic must have 1 to ${topicLimits.nameBytesMax} bytes of valid text`)
  // Some decoders drop a byte order mark.
  if (/^\ufeff*\/?potluck\//.test(topic))
    throw new NodeError('REQUEST_INVALID', "topics that begin with 'potluck/' are reserved")
}
