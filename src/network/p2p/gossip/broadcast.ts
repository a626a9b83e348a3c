// Broadcasts signed messages to a topic's subscribers with gossipsub. Messages can be lost, so a component that needs
// all of them must also reconcile. In a private network they are encrypted: a hub that forwards them cannot read them.
import type { GossipSub, GossipsubMessage } from '@libp2p/gossipsub'
import { Listeners } from '../../../base/listeners.ts'
import type { Log } from '../../../base/log.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Broadcast } from '../../../core/ports.ts'
import { NetError } from '../errors.ts'
import { networkLimits } from '../limits.ts'
import { plainPeerId } from '../peer-id.ts'
import type { Keyring } from '../secrets/keyring.ts'

export interface BroadcastMessage {
  /** The author, proven by signature. It may differ from the peer that forwarded the message. */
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
    return (await this.#gossip.publish(topic, this.#keyring?.seal(topic, bytes) ?? bytes)).recipients.length
  }

  /** Calls `listener` for every message from another peer. Returns a function that unsubscribes. */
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
    if (!bytes) this.#log.debug(`a message of ${from} on '${msg.topic}' was not encrypted with a known cluster key`)
    else this.#listeners.get(msg.topic)?.emit({ from, bytes })
  }
}
