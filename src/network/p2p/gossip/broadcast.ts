// Messages to everybody who subscribes to a topic, by gossipsub. Authors sign them. Some may be lost, so whoever needs all
// of them also reconciles. In a private network they are encrypted for members: a hub forwards what it cannot read.
import type { GossipSub, GossipsubMessage } from '@libp2p/gossipsub'
import { Listeners } from '../../../base/listeners.ts'
import type { Log } from '../../../base/log.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Broadcast } from '../../../core/ports.ts'
import { NetError } from '../errors.ts'
import { plainPeerId } from '../peer-id.ts'
import type { Keyring } from '../secrets/keyring.ts'

export interface BroadcastMessage {
  /** The author, proven by signature, not whoever passed the message on. */
  from: PeerId
  bytes: Uint8Array
}

export class GossipBroadcast implements Broadcast {
  readonly #gossip: GossipSub
  readonly #log: Log
  readonly #keyring: Pick<Keyring, 'seal' | 'unseal' | 'isStorage'> | undefined
  readonly #listeners = new Map<string, Listeners<BroadcastMessage>>()

  constructor(deps: {
    gossip: GossipSub
    log: Log
    keyring: Pick<Keyring, 'seal' | 'unseal' | 'isStorage'> | undefined
  }) {
    this.#gossip = deps.gossip
    this.#log = deps.log
    this.#keyring = deps.keyring
    this.#gossip.addEventListener('gossipsub:message', ({ detail }) => this.#onMessage(detail))
  }

  /** Sends to all who listen now; returns to how many peers it went, which may be none. Throws GOSSIP_TOO_LARGE and NOT_A_MEMBER. */
  async publish(topic: string, bytes: Uint8Array): Promise<number> {
    if (bytes.byteLength > limits.gossipBytesMax)
      throw new NetError(
        'GOSSIP_TOO_LARGE',
        `a message of ${bytes.byteLength} bytes is over the limit of ${limits.gossipBytesMax} for broadcasts`,
      )
    if (this.#keyring?.isStorage) return 0
    return (await this.#gossip.publish(topic, this.#keyring?.seal(topic, bytes) ?? bytes)).recipients.length
  }

  /** Calls back for every message of others; the returned function stops that. */
  subscribe(topic: string, listener: (message: BroadcastMessage) => void): () => void {
    const listeners = this.#listeners.get(topic) ?? new Listeners(this.#log, `'${topic}'`)
    if (listeners.size === 0) this.#gossip.subscribe(topic)
    this.#listeners.set(topic, listeners)
    const remove = listeners.add(listener)
    return () => {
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
    if (!bytes) this.#log.debug(`a message of ${from} on '${msg.topic}' was sealed by no member`)
    else this.#listeners.get(msg.topic)?.tell({ from, bytes })
  }
}
