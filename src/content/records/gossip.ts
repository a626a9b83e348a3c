// News of writes to everybody who listens: the first at once, then after a pause that grows with the load, up to a second. A message has
// whole records while they fit, and keys and versions beyond. So watchers anywhere hear of a write promptly in a quiet cluster, and
// the load stays bounded however much is written. Nothing depends on it: what is lost here, anti-entropy finds.
import type { Clock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { Lru } from '../../base/lru.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Broadcast, Membership } from '../../core/ports.ts'
import { bytes, list, message, nullable, text, tuple } from '../../core/shapes.ts'
import { times } from '../../core/times.ts'
import { key } from './encoding.ts'
import { invalid } from './errors.ts'
import type { Replica } from './replica.ts'
import { contextOf } from './results.ts'

const topic = 'potluck/records/1'

/** A record, or, without the set, only that there is a new version of it. */
export type News = readonly [key: string, set: Uint8Array | null, version: string]

const news = tuple<News>(
  'news',
  key,
  nullable(bytes('record', limits.recordNewsBytes)),
  text('version', limits.recordBodyBytesMax),
)
const messages = message(list('list of news', news, limits.recordsPerMessage), { refuse: invalid })

export interface GossipDeps {
  replica: Pick<Replica, 'read'>
  broadcast: Broadcast
  membership: Membership
  clock: Clock
  log: Log
}

/** Above 100 writes a second each pause is longer than the one before. Every member handles every message, so their number counts too. */
export function newsPauseMs(writes: number, members: number): number {
  return Math.min(times.recordNewsEveryMs, Math.max(40, 10 * writes, 4 * members))
}

export class Gossip implements Disposable {
  readonly #deps: GossipDeps
  /** Keys alone: most of what a fast writer writes is never told, and the rest is told as it is then. */
  readonly #waiting = new Lru<string, string>(limits.recordNewsWaiting)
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
        deps.log.debug(`news of ${from} make no sense: ${sentenceOf(error)}`)
      }
    })
  }

  /** Tells what is here of a key to everybody, now or with the next message. */
  tell(key: string): void {
    // When there are too many the oldest go unsaid: they have had their chance, and anti-entropy does not depend on this.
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
    this.#spread().catch((error) => log.debug(`news were not spread: ${sentenceOf(error)}`))
  }

  async #spread(): Promise<void> {
    const message = this.#take()
    if (message.length > 0) await this.#deps.broadcast.publish(topic, messages.encode(message))
  }

  /**
   * Takes as much as one message carries out of what waits: whole records while they fit, then keys and versions. The latest go
   * first, so that a burst which takes long to tell does not hold up what is written after it.
   */
  #take(): News[] {
    const message: [key: string, set: Uint8Array, version: string][] = []
    let left: number = limits.recordNewsBytes
    for (const key of [...this.#waiting.values()].reverse()) {
      const stored = this.#deps.replica.read(key)
      const version = stored ? contextOf(stored.set) : ''
      // The versions of all come first: a record goes whole only into what they leave.
      const sizeBytes = 3 * key.length + version.length + 16
      if (left < sizeBytes || message.length >= limits.recordsPerMessage) break
      this.#waiting.delete(key)
      // It may have gone to others meanwhile.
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
