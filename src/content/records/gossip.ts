// Broadcasts new writes: the first at once, later ones after a pause that grows with the load, up to
// `recordTimes.newsEveryMs`. A message carries whole records while they fit, and only keys and versions for the rest.
// So watchers on any member are notified promptly in a quiet cluster, and traffic stays bounded at any write rate.
// Correctness does not depend on gossip: anti-entropy makes up for lost messages.
import type { Clock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { Lru } from '../../base/lru.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Broadcast, Membership } from '../../core/ports.ts'
import { bytes, list, message, nullable, text, tuple } from '../../core/shapes.ts'
import { key } from './encoding.ts'
import { invalid } from './errors.ts'
import { recordLimits, recordTimes } from './limits.ts'
import type { Replica } from './replica.ts'
import { contextOf } from './results.ts'

const topic = 'potluck/records/1'

/** Announces a new version of a key. `set` is null if the record did not fit into the message. */
export type News = readonly [key: string, set: Uint8Array | null, version: string]

const news = tuple<News>(
  'news',
  key,
  nullable(bytes('record', recordLimits.newsBytes)),
  text('version', recordLimits.bodyBytesMax),
)
const messages = message(list('list of news', news, recordLimits.perMessage), { refuse: invalid })

export interface GossipDeps {
  replica: Pick<Replica, 'read'>
  broadcast: Broadcast
  membership: Membership
  clock: Clock
  log: Log
}

/**
 * The pause before the next message. Above 100 writes per second, each pause is longer than the previous one, up to the
 * maximum. The pause also grows with the number of members, because each of them processes every message.
 */
export function newsPauseMs(writes: number, members: number): number {
  return Math.min(recordTimes.newsEveryMs, Math.max(40, 10 * writes, 4 * members))
}

export class Gossip implements Disposable {
  readonly #deps: GossipDeps
  /** Keys to announce. Records are read when the message is built, which skips most versions of a fast writer. */
  readonly #waiting = new Lru<string, string>(recordLimits.newsWaiting)
  readonly #unsubscribe: () => void
  #cancel: (() => void) | undefined
  #isQuiet = true
  /** Writes since the last message. */
  #fresh = 0

  constructor(deps: GossipDeps, onNews: (news: News, from: PeerId) => void) {
    this.#deps = deps
    this.#unsubscribe = deps.broadcast.subscribe(topic, ({ from, bytes }) => {
      if (!deps.membership.member(from)) return
      try {
        for (const news of messages.decode(bytes)) onNews(news, from)
      } catch (error) {
        deps.log.debug(`invalid record announcement from ${from}: ${sentenceOf(error)}`)
      }
    })
  }

  /** Broadcasts the local record of a key, now or with the next message. */
  announce(key: string): void {
    // A full queue drops its oldest keys. Anti-entropy still replicates their records.
    this.#waiting.set(key, key)
    this.#fresh++
    if (this.#isQuiet) this.#flush()
  }

  [Symbol.dispose](): void {
    this.#cancel?.()
    this.#unsubscribe()
  }

  #flush(): void {
    const { clock, log, membership } = this.#deps
    this.#isQuiet = this.#waiting.size === 0
    if (this.#isQuiet) return
    this.#cancel = clock.timer(newsPauseMs(this.#fresh, membership.view().members.length), () => this.#flush())
    this.#fresh = 0
    this.#spread().catch((error) => log.debug(`could not announce changed records: ${sentenceOf(error)}`))
  }

  async #spread(): Promise<void> {
    const message = this.#take()
    if (message.length > 0) await this.#deps.broadcast.publish(topic, messages.encode(message))
  }

  /**
   * Dequeues as many keys as fit into one message. The newest come first, so that the backlog of a burst does not delay
   * later writes.
   */
  #take(): News[] {
    const message: [key: string, set: Uint8Array, version: string][] = []
    let left: number = recordLimits.newsBytes
    for (const key of [...this.#waiting.values()].reverse()) {
      const stored = this.#deps.replica.read(key)
      const version = stored ? contextOf(stored.set) : ''
      // Keys and versions get space first. Whole records fill the remainder below.
      const sizeBytes = 3 * key.length + version.length + 16
      if (sizeBytes > recordLimits.newsBytes) {
        // This version fits into no message and would block all older keys. Anti-entropy still replicates its record.
        this.#waiting.delete(key)
        continue
      }
      if (left < sizeBytes || message.length >= recordLimits.perMessage) break
      this.#waiting.delete(key)
      // The record may have been handed off since it was queued.
      if (!stored) continue
      left -= sizeBytes
      message.push([key, stored.bytes, version])
    }
    return message.map(([key, set, version]) => {
      if (set.byteLength > left) return [key, null, version]
      left -= set.byteLength
      return [key, set, version]
    })
  }
}
