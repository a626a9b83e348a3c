// Finds the subscribers of an application's topics in the open network. Each topic that is subscribed to, or was
// recently published on, has a worker (topic-search.ts). Without such topics there is no timer and no traffic.
import { type Abortable, abortable } from '../../../base/abort.ts'
import { logged } from '../../../base/failures.ts'
import { Slots } from '../../../base/slots.ts'
import { WorkerLoop } from '../../../base/worker.ts'
import { limits } from '../../../core/limits.ts'
import { topicDiscoveryLimits, topicDiscoveryTimes } from './schedule.ts'
import { TopicRecords, type TopicRecordsDeps } from './topic-records.ts'
import { TopicSearch, type TopicSearchDeps } from './topic-search.ts'

export interface TopicDiscoveryDeps extends TopicRecordsDeps, Pick<TopicSearchDeps, 'subscribersOf'> {}

interface Topic {
  search: TopicSearch
  loop: WorkerLoop
  subscriptions: number
}

interface Publishing {
  /** Resolves when messages need no longer wait for the first search. */
  ready: Promise<void>
  lastMessageMs: number
  cancelTimer: () => void
}

export class TopicDiscovery {
  readonly #deps: TopicSearchDeps
  readonly #topics = new Map<string, Topic>()
  /** The topics that this peer has recently published on without subscribing. */
  readonly #publishing = new Map<string, Publishing>()
  #isStopped = false

  constructor(deps: TopicDiscoveryDeps) {
    const { network, subscribersOf, clock, log } = deps
    const records = new TopicRecords(deps)
    const slots = new Slots(topicDiscoveryLimits.searchesInFlight)
    this.#deps = { network, subscribersOf, records, slots, topicCount: () => this.#topics.size, clock, log }

    deps.dht.watch?.onChange(() => {
      // A large DHT changes all the time, and the loss of one server does not matter there.
      if (deps.dht.size() >= limits.dhtReplicas) return
      for (const { search } of this.#topics.values()) search.onServersChange()
    })
  }

  /** Announces the topic and looks for its subscribers, until the returned function is called, once. */
  subscribe(name: string): () => void {
    if (this.#isStopped) return () => {}

    const topic = this.#topicOf(name)
    topic.subscriptions++
    topic.search.setSubscribed(true)
    topic.loop.start()

    return () => {
      topic.subscriptions--
      topic.search.setSubscribed(topic.subscriptions > 0)
      this.#dropIfUnused(name)
    }
  }

  /**
   * Call this before each message on a topic without a subscription. It looks for subscribers, and announces nothing.
   * If none is connected, the first messages wait a few seconds for the search, and keep their order.
   */
  async beforePublish(name: string, { signal }: Abortable): Promise<void> {
    const isFull = this.#publishing.size >= topicDiscoveryLimits.publishedTopicsMax
    if (this.#isStopped || (isFull && !this.#publishing.has(name))) return

    const publishing = this.#publishing.get(name) ?? this.#startPublishing(name)
    publishing.lastMessageMs = this.#deps.clock.monotonicMs()
    await abortable(publishing.ready, signal)
  }

  /** Call this when the subscribers of any topic may have changed. */
  onSubscribersChange(): void {
    for (const { search } of this.#topics.values()) search.onSubscribersChange()
  }

  stop(): void {
    this.#isStopped = true
    for (const { cancelTimer } of this.#publishing.values()) cancelTimer()
    for (const name of this.#topics.keys()) this.#drop(name)
  }

  #startPublishing(name: string): Publishing {
    const { clock } = this.#deps
    const { search, loop } = this.#topicOf(name)
    search.onSubscribersChange()
    loop.start()

    const { promise: ready, resolve } = Promise.withResolvers<void>()
    void search.firstResult.then(resolve)
    const cancel = clock.timer(topicDiscoveryTimes.firstMessageMs, () => {
      resolve()
      this.#expire(name, publishing)
    })

    const cancelTimer = (): void => {
      cancel()
      resolve()
    }
    const publishing: Publishing = { ready, lastMessageMs: clock.monotonicMs(), cancelTimer }
    this.#publishing.set(name, publishing)
    return publishing
  }

  /** Ends the search for a publisher once its last message is old. */
  #expire(name: string, publishing: Publishing): void {
    const { clock } = this.#deps
    const leftMs = publishing.lastMessageMs + topicDiscoveryTimes.afterMessageMs - clock.monotonicMs()
    if (leftMs > 0) {
      publishing.cancelTimer = clock.timer(leftMs, () => this.#expire(name, publishing))
      return
    }

    this.#publishing.delete(name)
    this.#dropIfUnused(name)
  }

  #topicOf(name: string): Topic {
    const existing = this.#topics.get(name)
    if (existing) return existing

    const { clock, log } = this.#deps
    const search = new TopicSearch(this.#deps, name)
    const topic: Topic = { search, loop: new WorkerLoop({ worker: search, clock, log }), subscriptions: 0 }
    this.#topics.set(name, topic)
    return topic
  }

  #dropIfUnused(name: string): void {
    if (this.#topics.get(name)?.subscriptions === 0 && !this.#publishing.has(name)) this.#drop(name)
  }

  #drop(name: string): void {
    const { loop } = this.#topics.get(name)!
    this.#topics.delete(name)
    loop.stop().catch(logged(this.#deps.log, 'stop searching for subscribers'))
  }
}
