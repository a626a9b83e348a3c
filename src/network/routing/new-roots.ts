// Announces new roots to the DHT at once and individually. The sweep (announcer.ts), which works through the keyspace
// region by region, may be busy for a long time, and a user who has just added content may send its CID to a friend
// right away. The queue is short: roots added in bulk, or not announced in time, are left to the far cheaper sweep.

import { handledElsewhere } from '../../base/failures.ts'
import type { Lru } from '../../base/lru.ts'
import { type StepResult, WakeableWorker } from '../../base/worker.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { counted } from '../../core/units.ts'
import { type ExploreDeps, explore, type Region } from './explore.ts'
import { routingLimits, routingTimes } from './limits.ts'
import type { Roots } from './roots.ts'
import { type SendDeps, sendProviderRecords } from './send-records.ts'
import { nearest, postponed, type Root, type Server } from './sweep.ts'

/** The number of cached servers to announce to before the lookup has finished. */
const earlyServers = 4
/**
 * After a burst of `routingLimits.newRootsMax`, one root per interval gets its own lookup. The sweep handles the rest.
 */
export const newRootEveryMs = 1_000

/** Counts recent events. Each adds one to the count, which then falls by one every `newRootEveryMs`. */
class RecentCount {
  /** The monotonic time at which the count reaches zero. */
  #zeroAtMs = Number.NEGATIVE_INFINITY

  add(nowMs: number): void {
    this.#zeroAtMs = Math.max(this.#zeroAtMs, nowMs) + newRootEveryMs
  }

  at(nowMs: number): number {
    return Math.max(0, Math.ceil((this.#zeroAtMs - nowMs) / newRootEveryMs))
  }
}

export class NewRoots extends WakeableWorker {
  readonly name = 'announcing what is new'
  readonly #deps: ExploreDeps & SendDeps
  readonly #roots: Roots
  /** This peer's offset in the cycle in which announcements are renewed. */
  readonly #phase: number
  readonly #cachedServers: Lru<PeerId, Server>
  /** Each root's position in the keyspace (the hash of its key), and the promise of its write to the table. */
  readonly #queue: { position: Uint8Array; added: Promise<unknown> }[] = []
  readonly #recentRoots = new RecentCount()

  constructor(
    deps: ExploreDeps & SendDeps & { known: Lru<PeerId, Server> },
    { roots, phase }: { roots: Roots; phase: number },
  ) {
    super()
    this.#cachedServers = deps.known
    this.#deps = deps
    this.#roots = roots
    this.#phase = phase
  }

  status(): string {
    if (this.#queue.length === 0) return 'no new root waits to be announced'
    return counted(this.#queue.length, 'new root waits', 'new roots wait')
  }

  /** Whether another root may be queued: there is a DHT server, and neither the queue nor the rate is at its limit. */
  get hasRoom(): boolean {
    const recentRoots = this.#recentRoots.at(this.#deps.clock.monotonicMs())
    const load = Math.max(this.#queue.length, recentRoots)
    return this.#deps.dht.size() > 0 && load < routingLimits.newRootsMax
  }

  /** Queues a root while it is being written to the table. Settles like `added`, the promise of that write. */
  async add(position: Uint8Array, added: Promise<unknown>): Promise<void> {
    this.#recentRoots.add(this.#deps.clock.monotonicMs())
    this.#queue.push({ position, added: added.catch(handledElsewhere) })
    this.wake()
    await added
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const next = this.#queue.shift()
    if (!next) return { next: 'later', delayMs: routingTimes.announcePollMs }

    await next.added
    const root = this.#roots.find(next.position)
    // The root is missing if its write failed or it was withdrawn. `attempt` is reset by a successful announcement.
    const isAnnounced = root?.attempt === 0
    if (!root || isAnnounced) return { next: 'now' }

    try {
      const announced = await this.#announce(root, signal)
      await this.#roots.update(announced)
    } catch (error) {
      // A shutdown does not count as a failed attempt.
      if (signal.aborted) this.#queue.unshift(next)
      else await this.#roots.update([postponed(root, this.#deps.clock.nowMs())])
      throw error
    }
    return { next: 'now' }
  }

  /**
   * Looks up the root's nearest servers and announces it to them. A lookup over the internet takes a second or two, so
   * the root is meanwhile announced to the nearest cached servers. Most of those are the right ones, and one is enough
   * for a peer that searches for the root now.
   */
  async #announce(root: Root, signal: AbortSignal): Promise<Root[]> {
    // Both sends share `told`, so that no server gets the record twice.
    const options = { atATime: limits.dhtReplicas, phase: this.#phase, signal, told: new Set<PeerId>() }
    const sendTo = (region: Region) => sendProviderRecords(this.#deps, { roots: [root], region }, options)

    const earlySend = sendTo(this.#cachedRegionAround(root))

    // `explore` looks further if a subtree has other keys to announce. Here there are none, so one lookup is enough.
    const hasNoOtherKey = () => true
    const sendAfterLookup = explore(this.#deps, root.key, hasNoOtherKey, { signal }).then(sendTo)
    const [early, final] = await Promise.all([earlySend, sendAfterLookup])

    for (const { peer } of early.failed) this.#cachedServers.delete(peer)
    return final.roots.map((sent) => ({ ...sent, acceptedMs: sent.acceptedMs ?? early.roots[0]?.acceptedMs }))
  }

  /** The cached servers nearest to a root, as a region. Its empty prefixes stand for the whole keyspace. */
  #cachedRegionAround({ position }: Root): Region {
    const servers = nearest([...this.#cachedServers.values()], position).slice(0, earlyServers)
    return { prefix: '', slot: '', servers: new Map(servers.map((server) => [server.peer, server])) }
  }
}
