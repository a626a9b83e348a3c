// The worker for one topic. It announces this peer's subscription, and connects to other subscribers while there are
// too few. Nothing is stored, so a restart forgets the topic.
import type { Slots } from '../../../base/slots.ts'
import { type StepResult, WakeableWorker } from '../../../base/worker.ts'
import type { PeerId } from '../../../core/peer.ts'
import { counted } from '../../../core/units.ts'
import { pauseMs, subscribersWanted, type TopicState, topicDiscoveryTimes } from './schedule.ts'
import type { TopicRecords, TopicRecordsDeps } from './topic-records.ts'

export interface TopicSearchDeps extends Pick<TopicRecordsDeps, 'network' | 'clock' | 'log'> {
  records: TopicRecords
  /** Limits the searches that run at a time. */
  slots: Slots
  topicCount: () => number
  subscribersOf: (topic: string) => PeerId[]
}

export class TopicSearch extends WakeableWorker {
  readonly name = 'finding subscribers'
  readonly #deps: TopicSearchDeps
  readonly #topic: string
  readonly #firstResult = Promise.withResolvers<void>()
  #isSubscribed = false
  /** The last announcement: its wall time, and the addresses in it. */
  #announced: { atMs: number; addresses: string } | undefined
  /** The monotonic time at which the last search ended. Undefined if one is due at once. */
  #searchedMs: number | undefined
  #searches = 0
  #failedAnnouncements = 0
  #hadSubscribers = false
  /** After a partial search, failed peers are not dialed again, or they would keep hiding the others. */
  #wasPartial = false
  #haveServersChanged = false
  /** Connected peers that have announced the topic but are not known to subscribe, and since when. */
  readonly #unconfirmed = new Map<PeerId, number>()
  #hasWarned = false

  constructor(deps: TopicSearchDeps, topic: string) {
    super()
    this.#deps = deps
    this.#topic = topic
  }

  /** Resolves once a subscriber is known, or a search has reached nobody. */
  get firstResult(): Promise<void> {
    return this.#firstResult.promise
  }

  setSubscribed(isSubscribed: boolean): void {
    if (isSubscribed && !this.#isSubscribed) {
      this.#searchedMs = undefined
      this.#searches = 0
    }

    this.#isSubscribed = isSubscribed
    this.wake()
  }

  onSubscribersChange(): void {
    const subscribers = this.#deps.subscribersOf(this.#topic)
    for (const peer of subscribers) this.#unconfirmed.delete(peer)
    if (subscribers.length > 0) this.#firstResult.resolve()
    else if (this.#hadSubscribers) this.#searches = 0

    this.#hadSubscribers = subscribers.length > 0
    this.wake()
  }

  /** A server that has restarted may have lost the record, and a new one may know other subscribers. */
  onServersChange(): void {
    this.#failedAnnouncements = 0
    this.#haveServersChanged = true
    this.wake()
  }

  status(): string {
    return `'${this.#topic}' has ${counted(this.#deps.subscribersOf(this.#topic).length, 'subscriber')}`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { slots, clock } = this.#deps
    this.#warnOfRelayed()

    const state = this.#state()
    if (state.subscribers >= subscribersWanted(state.topics)) this.#searches = 0

    const waitMs = this.#searchedMs === undefined ? 0 : this.#searchedMs + pauseMs(state) - clock.monotonicMs()
    if (waitMs > 0) return { next: 'later', delayMs: Math.min(waitMs, topicDiscoveryTimes.checkMs) }

    const release = await slots.take(1)
    try {
      signal.throwIfAborted()
      await this.#search(signal)
    } finally {
      release()
    }
    return { next: 'now' }
  }

  async #search(signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps
    const state = this.#state()
    const mustAnnounce = state.isAnnouncementDue || (this.#isSubscribed && state.haveServersChanged)
    this.#haveServersChanged = false

    // Of two peers that subscribe at the same time, the later lookup finds the other's record if they announce first.
    if (mustAnnounce) await this.#announce(signal)

    // Dial one peer even if there are enough, so that groups of subscribers that formed apart are joined.
    const wanted = Math.max(1, subscribersWanted(state.topics) - state.subscribers)
    const options = { wanted, mayRedial: !this.#wasPartial, signal }
    const { reached, relayed, isPartial } = await this.#deps.records.dialSubscribers(this.#topic, options)
    this.#wasPartial = isPartial
    for (const peer of [...reached, ...relayed]) {
      if (!this.#unconfirmed.has(peer)) this.#unconfirmed.set(peer, clock.monotonicMs())
    }
    if (reached.length === 0) this.#firstResult.resolve()

    this.#searches++
    this.#searchedMs = clock.monotonicMs()
    this.onSubscribersChange()
  }

  async #announce(signal: AbortSignal): Promise<void> {
    const { records, clock } = this.#deps
    const addresses = this.#ownAddresses()
    const isAccepted = await records.announce(this.#topic, signal)

    this.#announced = isAccepted ? { atMs: clock.nowMs(), addresses } : undefined
    this.#failedAnnouncements = isAccepted ? 0 : this.#failedAnnouncements + 1
  }

  #state(): TopicState {
    return {
      topics: this.#deps.topicCount(),
      subscribers: this.#deps.subscribersOf(this.#topic).length,
      searches: this.#searches,
      failedAnnouncements: this.#failedAnnouncements,
      isAnnouncementDue: this.#isSubscribed && !this.#isAnnounced(),
      haveServersChanged: this.#haveServersChanged,
    }
  }

  #isAnnounced(): boolean {
    if (this.#announced?.addresses !== this.#ownAddresses()) return false

    // The wall clock may have been set back.
    const ageMs = Math.abs(this.#deps.clock.nowMs() - this.#announced.atMs)
    return ageMs < topicDiscoveryTimes.announceEveryMs
  }

  #ownAddresses(): string {
    return this.#deps.network.addresses().toSorted().join(' ')
  }

  /** Gossipsub does not use a relayed connection that has limits, and neither side would otherwise see a reason. */
  #warnOfRelayed(): void {
    const { network, clock, log } = this.#deps

    for (const [peer, sinceMs] of this.#unconfirmed) {
      if (clock.monotonicMs() - sinceMs < topicDiscoveryTimes.punchMs) continue
      this.#unconfirmed.delete(peer)

      const isRelayed = network.connected().some((other) => other.peer === peer && other.relayed)
      if (!isRelayed || this.#hasWarned) continue

      this.#hasWarned = true
      const problem = `${peer} has announced the topic '${this.#topic}', but no messages pass through its relay`
      log.warn(`${problem}; if that is your hub, add one of the two peers to its setting 'relay.peers'`)
    }
  }
}
