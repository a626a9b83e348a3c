// Broadcasts signed messages to a topic's subscribers with gossipsub. Messages can be lost, so a component that needs
// all of them must also reconcile. In a private network they are encrypted: a hub that forwards them cannot read them.
import type { GossipsubMessage } from '@libp2p/gossipsub'
import type { Abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { Listeners } from '../../../base/listeners.ts'
import type { Log } from '../../../base/log.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Broadcast } from '../../../core/ports.ts'
import { NetError } from '../errors.ts'
import { type Gossip, onSubscriptionChange } from '../libp2p/internals.ts'
import { networkLimits } from '../limits.ts'
import { plainPeerId } from '../peer-id.ts'
import type { Keyring } from '../secrets/keyring.ts'
import { SendQueues } from './send-queues.ts'

export interface BroadcastMessage {
  /** The author, proven by signature. It may differ from the peer that forwarded the message. */
  from: PeerId
  bytes: Uint8Array
}

export class GossipBroadcast implements Broadcast {
  /** Emits when the result of `listenersTo` may have changed, for any topic. */
  readonly subscriptionChanges: Listeners<void>
  readonly #gossip: Gossip
  readonly #queues: SendQueues
  readonly #log: Log
  readonly #keyring: Pick<Keyring, 'seal' | 'unseal' | 'isStorage'> | undefined
  readonly #listeners = new Map<string, Listeners<BroadcastMessage>>()

  constructor(deps: {
    gossip: Gossip
    clock: Clock
    log: Log
    keyring: Pick<Keyring, 'seal' | 'unseal' | 'isStorage'> | undefined
  }) {
    this.#gossip = deps.gossip
    this.#log = deps.log
    this.#keyring = deps.keyring
    this.#gossip.addEventListener('gossipsub:message', ({ detail }) => this.#onMessage(detail))
    this.#queues = new SendQueues(deps.gossip, deps.clock)

    this.subscriptionChanges = new Listeners(deps.log, 'subscriptions')
    onSubscriptionChange(deps.gossip, () => this.subscriptionChanges.emit())
  }

  /**
   * Returns how many peers the message was sent to, possibly 0. A storage machine sends nothing. Throws
   * GOSSIP_TOO_LARGE and NOT_A_MEMBER.
   */
  async publish(topic: string, bytes: Uint8Array): Promise<number> {
    if (bytes.byteLength > networkLimits.gossipBytesMax)
      throw new NetError(
        'GOSSIP_TOO_LARGE',
        `a message of ${bytes.byteLength} bytes is over the limit of ${networkLimits.gossipBytesMax} for broadcasts`,
      )

    if (this.#keyring?.isStorage) return 0

    const data = this.#keyring?.seal(topic, bytes) ?? bytes
    const { recipients } = await this.#gossip.publish(topic, data)
    return recipients.length
  }

  /** Like `publish`, for applications: it first waits until the subscribers have taken the earlier messages. */
  publishPaced(topic: string, bytes: Uint8Array, options: Abortable): Promise<number> {
    return this.#queues.whenReady(topic, () => this.publish(topic, bytes), options)
  }

  /** Calls `listener` for every message from another peer. Returns a function that unsubscribes. */
  subscribe(topic: string, listener: (message: BroadcastMessage) => void): () => void {
    const listeners = this.#listeners.get(topic) ?? new Listeners(this.#log, `'${topic}'`)
    if (listeners.size === 0) this.#gossip.subscribe(topic)
    this.#listeners.set(topic, listeners)

    const remove = listeners.add(listener)

    return () => {
      // Does nothing if it is called again after the topic was left.
      if (listeners.size === 0) return
      remove()
      if (listeners.size > 0) return

      this.#listeners.delete(topic)
      this.#gossip.unsubscribe(topic)
    }
  }

  /** Peers known to listen to a topic. */
  listenersTo(topic: string): PeerId[] {
    return this.#gossip.getSubscribers(topic).map((id) => plainPeerId(id))
  }

  #onMessage({ msg }: GossipsubMessage): void {
    if (msg.type !== 'signed') return

    const from = plainPeerId(msg.from)
    const bytes = this.#keyring ? this.#keyring.unseal(msg.topic, from, msg.data) : msg.data
    if (!bytes) {
      this.#log.debug(`a message of ${from} on '${msg.topic}' was not encrypted with a known cluster key`)
      return
    }

    this.#listeners.get(msg.topic)?.emit({ from, bytes })
  }
}
