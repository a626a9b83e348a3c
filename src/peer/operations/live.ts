// Streams a peer's status to watching clients. It polls only while there is a watcher, once for all of them, and keeps
// only the latest value of each topic. A slow watcher therefore misses intermediate values, and needs no queue.
import { toString as bytesToString } from 'uint8arrays/to-string'
import type { PeerEvent, Traffic } from '../../api/events.ts'
import type { Peer } from '../../api/operations.ts'
import type { Abortable } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { waitCancelled } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import { operationTimes } from '../ground/limits.ts'
import type { Online } from '../node/online.ts'

type Topic = PeerEvent['topic']
type ValueOf<T extends Topic> = Extract<PeerEvent, { topic: T }>['value']

/** For each topic, the function that reads its current value. */
export type TopicPollers = { readonly [T in Topic]: (signal: AbortSignal) => Promise<ValueOf<T>> | ValueOf<T> }

interface TopicState {
  /** The value as JSON, to detect changes. */
  text: string
  value: PeerEvent['value']
  /** Grows with each change of any topic. */
  version: number
}

const everyMs: Record<Topic, number> = {
  traffic: operationTimes.trafficPollMs,
  folders: operationTimes.foldersPollMs,
  status: operationTimes.peerPollMs,
  members: operationTimes.peerPollMs,
}

export interface LiveDeps {
  clock: Clock
  random: Random
  log: Log
}

export class Live {
  readonly #deps: LiveDeps
  readonly #pollers: TopicPollers
  /** A random ID of this run. It is part of each event ID, because the change counter restarts with the peer. */
  readonly #runId: string
  readonly #topics = new Map<Topic, TopicState>()
  #version = 0
  #watchers = 0
  #polling = new AbortController()
  #changed = Promise.withResolvers<void>()

  constructor(deps: LiveDeps, pollers: TopicPollers) {
    this.#deps = deps
    this.#pollers = pollers
    this.#runId = bytesToString(deps.random.bytes(6), 'hex')
  }

  /** Yields the topics that have changed since the event ID `since`, and then each change, until the signal aborts. */
  async *watch({ since = '', signal }: Abortable & { since?: string | undefined }): AsyncGenerator<PeerEvent> {
    let seenVersion = this.#versionIn(since)

    this.#watchers++
    if (this.#watchers === 1) this.#startPolling()

    // An abort wakes all watchers, and only the aborted one ends.
    const wake = () => this.#wake()
    signal?.addEventListener('abort', wake, { once: true })

    try {
      for (;;) {
        signal?.throwIfAborted()

        const changes = this.#changesAfter(seenVersion)
        for (const [topic, { value, version }] of changes) {
          seenVersion = version
          yield { id: `${this.#runId}.${version}`, topic, value } as PeerEvent
        }

        if (changes.length === 0) await this.#changed.promise
      }
    } finally {
      signal?.removeEventListener('abort', wake)

      this.#watchers--
      if (this.#watchers === 0) this.#polling.abort()
    }
  }

  /** The version in an event ID; 0 if the ID is from another run. */
  #versionIn(eventId: string): number {
    const [run, version] = eventId.split('.')
    if (run !== this.#runId) return 0

    return Number(version) || 0
  }

  /** The oldest change first. */
  #changesAfter(seenVersion: number): [Topic, TopicState][] {
    const changes = [...this.#topics].filter(([, { version }]) => version > seenVersion)
    return changes.sort(([, a], [, b]) => a.version - b.version)
  }

  /** Polls each topic in its own loop, so that topics that query other machines do not delay the rest. */
  #startPolling(): void {
    this.#polling = new AbortController()
    const { signal } = this.#polling

    for (const topic of Object.keys(everyMs) as Topic[]) void this.#poll(topic, signal)
  }

  async #poll(topic: Topic, signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#deps

    while (!signal.aborted) {
      try {
        this.#note(topic, await this.#pollers[topic](signal))
      } catch (error) {
        if (!signal.aborted) log.debug(`cannot read '${topic}' for the event stream: ${sentenceOf(error)}`)
      }

      await sleep(clock, everyMs[topic], signal).catch(waitCancelled)
    }
  }

  #note(topic: Topic, value: PeerEvent['value']): void {
    const text = JSON.stringify(value)
    if (this.#topics.get(topic)?.text === text) return

    this.#version++
    this.#topics.set(topic, { text, value, version: this.#version })
    this.#wake()
  }

  #wake(): void {
    this.#changed.resolve()
    this.#changed = Promise.withResolvers()
  }
}

/** The poll functions for a peer. The lists are empty while it is offline, or if it is not a member. */
export function pollersOf(
  peer: () => Pick<Peer, 'status' | 'members' | 'folders'>,
  clock: Clock,
  online: () => Online | undefined,
): TopicPollers {
  const isMember = () => online()?.components.members.standing === 'member'

  return {
    status: (signal) => peer().status({ signal }),
    members: (signal) => Array.fromAsync(isMember() ? peer().members({ signal }) : []),
    folders: (signal) => Array.fromAsync(online()?.folders ? peer().folders.status(undefined, { signal }) : []),
    traffic: trafficOf(clock, () => online()?.components.exchange.status()),
  }
}

/** Returns a function that computes the transfer rates since its last call, from cumulative byte counts. */
export function trafficOf(
  clock: Clock,
  totals: () => { bytesSent: number; bytesReceived: number } | undefined,
): () => Traffic {
  let last: { atMs: number; bytesSent: number; bytesReceived: number } | undefined

  return () => {
    const current = { atMs: clock.monotonicMs(), ...(totals() ?? { bytesSent: 0, bytesReceived: 0 }) }
    const previous = last ?? current
    last = current

    // After a gap of more than 10 seconds, report 0: the average over the gap would not be the current rate.
    const seconds = Math.max(current.atMs - previous.atMs, 1) / 1000
    if (seconds > 10) return { sentPerSecond: 0, receivedPerSecond: 0 }

    const rate = (bytes: number) => Math.max(0, Math.round(bytes / seconds))
    return {
      sentPerSecond: rate(current.bytesSent - previous.bytesSent),
      receivedPerSecond: rate(current.bytesReceived - previous.bytesReceived),
    }
  }
}
