// Gossips new writes to the members that need them: the first at once, later ones after a pause that grows with the
// load, up to `recordTimes.newsEveryMs`. A message carries whole records while they fit, and only keys and versions for
// the rest. Correctness does not depend on gossip: anti-entropy makes up for lost messages.
//
// News is normally sent to each recipient's own topic, which nobody else receives or forwards. The common topic is more
// expensive, because every member forwards its messages to several others. It is used only in the smallest clusters,
// for news with many recipients, and for recipients that are not connected or have no topic of their own.

import type { Clock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { Lru } from '../../base/lru.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Broadcast, Membership } from '../../core/ports.ts'
import { bytes, list, message, nullable, text, tuple } from '../../core/shapes.ts'
import type { Audience } from './audience.ts'
import { key as keyShape } from './encoding.ts'
import { invalid } from './errors.ts'
import { recordLimits, recordTimes } from './limits.ts'
import type { Replica } from './replica.ts'
import { contextOf } from './results.ts'

const commonTopic = 'potluck/records/1'
const topicOf = (peer: PeerId): string => `${commonTopic}/${peer}`

/** Announces a new version of a key. `set` is null if the record did not fit into the message. */
export type News = readonly [key: string, set: Uint8Array | null, version: string]

const newsShape = tuple<News>(
  'news',
  keyShape,
  nullable(bytes('record', recordLimits.newsBytes)),
  text('version', recordLimits.bodyBytesMax),
)
const messages = message(list('list of news', newsShape, recordLimits.perMessage), { refuse: invalid })

export interface GossipDeps {
  replica: Pick<Replica, 'read'>
  audience: Pick<Audience, 'hasReported'>
  /** Opens a connection to a member. */
  connect: (peer: PeerId) => Promise<unknown>
  broadcast: Broadcast
  membership: Membership
  clock: Clock
  log: Log
}

interface AddressedNews {
  news: News
  recipients: readonly PeerId[]
}

/** A queued key with its current record. */
interface Outgoing {
  key: string
  set: Uint8Array
  version: string
  recipients: readonly PeerId[]
}

const pauseLeastMs = 40
const pausePerWriteMs = 10
const pausePerMemberMs = 4

/**
 * The pause before the next message, given the writes since the last one. If writes come faster than one per
 * `pausePerWriteMs`, each pause is thus longer than the one before, up to the maximum. The pause also grows with the
 * number of members, because each of them may process every message.
 */
export function newsPauseMs(writes: number, members: number): number {
  const pauseMs = Math.max(pauseLeastMs, pausePerWriteMs * writes, pausePerMemberMs * members)
  return Math.min(pauseMs, recordTimes.newsEveryMs)
}

export class Gossip implements Disposable {
  readonly #deps: GossipDeps
  /**
   * Keys and their recipients. Records are read when the message is built, which skips most versions of a fast writer.
   */
  readonly #waiting = new Lru<string, readonly PeerId[]>(recordLimits.newsWaiting)
  readonly #subscriptions: (() => void)[]
  readonly #connecting = new Set<PeerId>()
  #cancelPause: (() => void) | undefined
  /** True while no pause is running, so that the next write is announced at once. */
  #isQuiet = true
  /** Writes since the last message. */
  #writesSinceMessage = 0

  constructor(deps: GossipDeps, onNews: (news: News, from: PeerId) => void) {
    this.#deps = deps

    const receive = ({ from, bytes }: { from: PeerId; bytes: Uint8Array }): void => {
      if (!deps.membership.member(from)) return
      try {
        for (const news of messages.decode(bytes)) onNews(news, from)
      } catch (error) {
        deps.log.debug(`invalid record announcement from ${from}: ${sentenceOf(error)}`)
      }
    }

    const topics = [commonTopic, topicOf(deps.membership.self)]
    this.#subscriptions = topics.map((topic) => deps.broadcast.subscribe(topic, receive))
  }

  /** Sends the local record of a key to these members, now or with the next message. */
  announce(key: string, recipients: readonly PeerId[]): void {
    if (recipients.length === 0) return

    const all = new Set([...(this.#waiting.peek(key) ?? []), ...recipients])
    // A full queue drops its oldest keys. Anti-entropy still replicates their records. One recipient beyond the limit
    // is enough to choose the common topic.
    this.#waiting.set(key, [...all].slice(0, recordLimits.newsRecipientsMax + 1))
    this.#writesSinceMessage++
    if (this.#isQuiet) this.#flush()
  }

  [Symbol.dispose](): void {
    this.#cancelPause?.()
    for (const unsubscribe of this.#subscriptions) unsubscribe()
  }

  #flush(): void {
    const { clock, log, membership } = this.#deps
    this.#isQuiet = this.#waiting.size === 0
    if (this.#isQuiet) return

    const pauseMs = newsPauseMs(this.#writesSinceMessage, membership.view().members.length)
    this.#cancelPause = clock.timer(pauseMs, () => this.#flush())
    this.#writesSinceMessage = 0
    this.#spread().catch((error) => log.debug(`could not announce changed records: ${sentenceOf(error)}`))
  }

  async #spread(): Promise<void> {
    const { forAll, byRecipient } = this.#routeNextMessage()

    for (const [peer, message] of byRecipient) {
      if (await this.#sendDirectly(peer, message)) continue
      for (const news of message) forAll.add(news)
    }

    if (forAll.size > 0) await this.#deps.broadcast.publish(commonTopic, messages.encode([...forAll]))
  }

  /** Dequeues the next news, and divides it between the common topic and the topics of single members. */
  #routeNextMessage(): { forAll: Set<News>; byRecipient: Map<PeerId, News[]> } {
    const { audience, membership } = this.#deps
    const isSmall = membership.view().members.length <= recordLimits.floodedMembersMax
    const forAll = new Set<News>()
    const byRecipient = new Map<PeerId, News[]>()

    for (const { news, recipients } of this.#take()) {
      const isFew = recipients.length <= recordLimits.newsRecipientsMax
      // A member that has not reported which keys it watches may not listen on a topic of its own yet.
      const goesDirectly = !isSmall && isFew && recipients.every((peer) => audience.hasReported(peer))
      if (!goesDirectly) {
        forAll.add(news)
        continue
      }

      for (const peer of recipients) {
        const message = byRecipient.get(peer) ?? []
        message.push(news)
        byRecipient.set(peer, message)
      }
    }

    return { forAll, byRecipient }
  }

  /** False if the member is not connected. It is then dialed for the next message. */
  async #sendDirectly(peer: PeerId, message: News[]): Promise<boolean> {
    const { broadcast, connect, log } = this.#deps
    const reached = await broadcast.publish(topicOf(peer), messages.encode(message))
    if (reached > 0) return true
    if (this.#connecting.has(peer)) return false

    this.#connecting.add(peer)
    void connect(peer)
      .catch((error) => log.debug(`could not connect to ${peer}, which watches records: ${sentenceOf(error)}`))
      .finally(() => this.#connecting.delete(peer))
    return false
  }

  /**
   * Dequeues as many keys as fit into one message. The newest come first, so that the backlog of a burst does not delay
   * later writes. Keys and versions get space first, and whole records fill what remains.
   */
  #take(): AddressedNews[] {
    const taken: Outgoing[] = []
    let roomBytes: number = recordLimits.newsBytes

    for (const [key, recipients] of [...this.#waiting].reverse()) {
      const stored = this.#deps.replica.read(key)
      const version = stored ? contextOf(stored.set) : ''

      const sizeBytes = bytesWithoutRecord(key, version)
      if (sizeBytes > recordLimits.newsBytes) {
        // This version fits into no message and would block all older keys. Anti-entropy still replicates its record.
        this.#waiting.delete(key)
        continue
      }

      const isFull = roomBytes < sizeBytes || taken.length >= recordLimits.perMessage
      if (isFull) break
      this.#waiting.delete(key)

      // The record may have been handed off since it was queued.
      if (stored) {
        roomBytes -= sizeBytes
        taken.push({ key, set: stored.bytes, version, recipients })
      }
    }

    return withRecordsThatFit(taken, roomBytes)
  }
}

/** An upper estimate for news without its record. A character of the key takes at most three bytes. */
function bytesWithoutRecord(key: string, version: string): number {
  const overheadBytes = 16
  return 3 * key.length + version.length + overheadBytes
}

/** Turns queued keys into news. Each includes its whole record if that fits into what is left of `spareBytes`. */
function withRecordsThatFit(outgoing: readonly Outgoing[], spareBytes: number): AddressedNews[] {
  let roomBytes = spareBytes
  return outgoing.map(({ key, set, version, recipients }) => {
    if (set.byteLength > roomBytes) return { news: [key, null, version], recipients }

    roomBytes -= set.byteLength
    return { news: [key, set, version], recipients }
  })
}
