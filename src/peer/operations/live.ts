// How a peer is, for those who watch it. It looks only while somebody does, once for all of them, and remembers one value of each
// topic: a slow watcher misses what was in between, and costs nothing.
import { toString as bytesToString } from 'uint8arrays/to-string'
import type { PeerEvent, Traffic } from '../../api/events.ts'
import type { Peer } from '../../api/operations.ts'
import type { Abortable } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import { times } from '../../core/times.ts'
import type { Online } from '../node/online.ts'

type Topic = PeerEvent['topic']
type ValueOf<T extends Topic> = Extract<PeerEvent, { topic: T }>['value']

/** How the value of each topic is found. */
export type Looks = { readonly [T in Topic]: (signal: AbortSignal) => Promise<ValueOf<T>> | ValueOf<T> }

interface Known {
  text: string
  value: PeerEvent['value']
  /** Grows with each change of any topic. */
  version: number
}

const everyMs: Record<Topic, number> = {
  traffic: times.trafficLookMs,
  folders: times.foldersLookMs,
  status: times.peerLookMs,
  members: times.peerLookMs,
}

export interface LiveDeps {
  clock: Clock
  random: Random
  log: Log
}

export class Live {
  readonly #deps: LiveDeps
  readonly #looks: Looks
  /** Versions of another run mean nothing. */
  readonly #run: string
  readonly #known = new Map<Topic, Known>()
  #version = 0
  #watchers = 0
  #looking = new AbortController()
  #changed = Promise.withResolvers<void>()

  constructor(deps: LiveDeps, looks: Looks) {
    this.#deps = deps
    this.#looks = looks
    this.#run = bytesToString(deps.random.bytes(6), 'hex')
  }

  /** What is another than at `since`, and then each change, until the signal aborts. */
  async *watch({ since = '', signal }: Abortable & { since?: string | undefined }): AsyncGenerator<PeerEvent> {
    const [run, version] = since.split('.')
    let seen = run === this.#run ? Number(version) || 0 : 0
    if (this.#watchers++ === 0) this.#begin()
    // All wake up, and the one that shall end does.
    const wake = () => this.#wake()
    signal?.addEventListener('abort', wake, { once: true })
    try {
      for (;;) {
        signal?.throwIfAborted()
        const news = [...this.#known].filter(([, { version }]) => version > seen)
        for (const [topic, { value, version }] of news.sort(([, a], [, b]) => a.version - b.version)) {
          seen = version
          yield { id: `${this.#run}.${version}`, topic, value } as PeerEvent
        }
        if (news.length === 0) await this.#changed.promise
      }
    } finally {
      signal?.removeEventListener('abort', wake)
      if (--this.#watchers === 0) this.#looking.abort()
    }
  }

  /** Each topic at its own pace: what asks other machines must not hold up the rest. */
  #begin(): void {
    this.#looking = new AbortController()
    const { signal } = this.#looking
    for (const topic of Object.keys(everyMs) as Topic[]) void this.#follow(topic, signal)
  }

  async #follow(topic: Topic, signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#deps
    while (!signal.aborted) {
      try {
        this.#note(topic, await this.#looks[topic](signal))
      } catch (error) {
        if (!signal.aborted) log.debug(`who watches is not told of ${topic}: ${sentenceOf(error)}`)
      }
      await sleep(clock, everyMs[topic], signal).catch(() => {})
    }
  }

  #note(topic: Topic, value: PeerEvent['value']): void {
    const text = JSON.stringify(value)
    if (this.#known.get(topic)?.text === text) return
    this.#known.set(topic, { text, value, version: ++this.#version })
    this.#wake()
  }

  #wake(): void {
    this.#changed.resolve()
    this.#changed = Promise.withResolvers()
  }
}

/** What a peer says of itself; lists are empty while it is offline, and on a machine that is no member. */
export function looksAt(
  peer: Pick<Peer, 'status' | 'members' | 'folders'>,
  clock: Clock,
  online: () => Online | undefined,
): Looks {
  const isMember = () => online()?.components.members.standing === 'member'
  return {
    status: (signal) => peer.status({ signal }),
    members: (signal) => Array.fromAsync(isMember() ? peer.members({ signal }) : []),
    folders: (signal) => Array.fromAsync(online()?.folders ? peer.folders.status(undefined, { signal }) : []),
    traffic: trafficOf(clock, () => online()?.components.exchange.status()),
  }
}

/** How fast content moves, from totals that only grow. */
export function trafficOf(
  clock: Clock,
  totals: () => { bytesSent: number; bytesReceived: number } | undefined,
): () => Traffic {
  let last: { atMs: number; bytesSent: number; bytesReceived: number } | undefined
  return () => {
    const now = { atMs: clock.monotonicMs(), ...(totals() ?? { bytesSent: 0, bytesReceived: 0 }) }
    const before = last ?? now
    last = now
    // Whoever was not looked at for long would be told the mean of that time.
    const seconds = Math.max(now.atMs - before.atMs, 1) / 1000
    const rate = (from: number, to: number) => (seconds > 10 ? 0 : Math.max(0, Math.round((to - from) / seconds)))
    return {
      sentPerSecond: rate(before.bytesSent, now.bytesSent),
      receivedPerSecond: rate(before.bytesReceived, now.bytesReceived),
    }
  }
}
