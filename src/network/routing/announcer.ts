// Announcing: the DHT is told which roots this peer provides, and told again before it forgets. The announcer keeps the
// roots in a durable table and works through them region by region (sweep.ts says why); a new root does not wait for that
// (new-roots.ts). Cost grows with the size of the network, not with the number of roots, and a restart goes on where the last
// run stopped.
//
// It does not check that the blocks are here, and withdrawing a root only stops announcing it: what servers have recorded
// expires by itself, 48 hours after the last announcement.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { Log } from '../../base/log.ts'
import { Lru } from '../../base/lru.ts'
import { type StepResult, WakeableWorker, type Worker, whileActive } from '../../base/worker.ts'
import { inlineBytes } from '../../core/block.ts'
import { dhtKeys } from '../../core/dht-key.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Dht, Table } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { counted, formatTime } from '../../core/units.ts'
import { type ExploreDeps, explore, type Region } from './explore.ts'
import { isWithin, positionOf, positionOfPeer, prefixOf, startOf } from './keyspace.ts'
import { NewRoots, newRootEveryMs } from './new-roots.ts'
import { Roots } from './roots.ts'
import { postponed, type Root, type Server } from './sweep.ts'
import { tell } from './send-records.ts'

export interface AnnouncerDeps extends ExploreDeps {
  dht: Pick<Dht, 'size' | 'closest' | 'addProviders'>
  table: Table
  log: Log
}

export interface Announcer {
  /** The worker announces it as soon as there are servers. That is durable with the next commit; after a crash, announce it again. */
  announce(cid: CID, options?: Abortable): Promise<void>
  /** Resolves when it is durable that this root is not announced again. */
  withdraw(cid: CID, options?: Abortable): Promise<void>
  /** Does the announcing, one region a step. */
  readonly worker: Worker
  /** Announces what is new, one root a step. */
  readonly newRoots: Worker
  /** For how long the root that waits for longest should have been announced. */
  lateMs(): number
}

export async function openAnnouncer(ports: AnnouncerDeps): Promise<Announcer> {
  const deps = { ...ports, known: new Lru<PeerId, Server>(limits.serversKnownMax) }
  const roots = new Roots(deps.table)
  const phase = startOf(prefixOf(positionOfPeer(deps.self)))
  const worker = new AnnouncingWorker(deps, { roots, phase })
  const newRoots = new NewRoots(deps, { roots, phase })
  const add = async (key: Uint8Array) => {
    const position = positionOf(key)
    const nowMs = deps.clock.nowMs()
    // Roots that come in a stream are due together, so that each server is told of many at a time.
    // Without a server they would pile up under as many times as there are seconds.
    const periodMs = Math.floor(nowMs / times.newRootMs) * times.newRootMs
    const batchMs = deps.dht.size() > 0 ? Math.ceil(nowMs / newRootEveryMs) * newRootEveryMs : periodMs
    if (newRoots.hasRoom) await newRoots.add(position, roots.add(key, position, periodMs + 2 * times.newRootMs))
    else if (await roots.add(key, position, batchMs)) worker.wake()
  }
  return {
    worker,
    newRoots,
    lateMs() {
      const nowMs = deps.clock.nowMs()
      const dueMs = roots.firstDue(nowMs)?.dueMs
      // Homes of the first release do not say when a root was added.
      return dueMs ? Math.max(0, nowMs - dueMs) : 0
    },
    async announce(cid, { signal } = {}) {
      signal?.throwIfAborted()
      // An identity CID has its content in itself: nobody looks for it.
      if (inlineBytes(cid)) return
      await Promise.all(dhtKeys(cid.multihash).map(add))
    },
    async withdraw(cid, { signal } = {}) {
      signal?.throwIfAborted()
      await Promise.all(dhtKeys(cid.multihash).map((key) => roots.remove(positionOf(key))))
    },
  }
}

class AnnouncingWorker extends WakeableWorker {
  readonly name = 'announcing'
  readonly #deps: AnnouncerDeps
  readonly #roots: Roots
  readonly #phase: number
  #explored: { region: Region; atMs: number } | undefined
  #doing: string | undefined

  constructor(deps: AnnouncerDeps, { roots, phase }: { roots: Roots; phase: number }) {
    super()
    this.#deps = deps
    this.#roots = roots
    this.#phase = phase
  }

  status(): string {
    const { total, waiting } = this.#roots
    if (total === 0) return 'nothing to announce'
    return `announced ${total - waiting} of ${counted(total, 'root')}; ${this.#doing ?? this.#next()}`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { dht, clock } = this.#deps
    const nowMs = clock.nowMs()
    const first = this.#roots.firstDue(nowMs)
    if (!first) {
      const dueMs = this.#roots.nextDueMs(nowMs) ?? Number.POSITIVE_INFINITY
      // Records live long enough for a renewal to wait for a batch of checks. A retry does not wait.
      return whileActive(Math.min(dueMs - nowMs, times.announcePollMs), {
        unless: this.#roots.waiting > 0 || dueMs - nowMs <= times.announceRetryMostMs,
      })
    }
    if (dht.size() === 0) return { next: 'later', delayMs: times.serversPollMs, idleMs: times.idleLookMs }
    try {
      this.#doing = 'looking for servers'
      const region = await this.#regionAround(first, signal)
      const roots = this.#roots.dueWithin(region.prefix, clock.nowMs(), limits.sweepRootsMax)
      await this.#announce(roots, region, signal)
    } catch (error) {
      // Others get their turn before this one is tried again.
      if (!signal.aborted) await this.#roots.update([postponed(first, clock.nowMs())])
      throw error
    } finally {
      this.#doing = undefined
    }
    return { next: 'now' }
  }

  async #regionAround({ key, position }: Root, signal: AbortSignal): Promise<Region> {
    const { clock } = this.#deps
    const known = this.#explored
    const isFresh = known && clock.monotonicMs() - known.atMs < times.regionFreshMs
    if (isFresh && isWithin(position, known.region.prefix)) return known.region
    const isAlone = (prefix: string) => this.#roots.dueWithin(prefix, clock.nowMs(), 2).length < 2
    const region = await explore(this.#deps, key, isAlone, { signal })
    // The region of a single root is of no use to any other.
    if (region.prefix.length <= limits.exploreBitsMax) this.#explored = { region, atMs: clock.monotonicMs() }
    return region
  }

  async #announce(roots: Root[], region: Region, signal: AbortSignal): Promise<void> {
    this.#doing = `announcing ${roots.length}`
    const options = { atATime: limits.sweepServersInFlight, phase: this.#phase, signal }
    const told = await tell(this.#deps, { roots, region }, options)
    // What is left to announce in this region goes to the next nearest instead, unless most of what we know of it is wrong.
    for (const server of told.failed) region.servers.delete(server.peer)
    if (2 * told.failed.length >= told.servers) this.#explored = undefined
    await this.#roots.update(told.roots)
  }

  #next(): string {
    const { dht, clock } = this.#deps
    const nowMs = clock.nowMs()
    if (this.#roots.firstDue(nowMs)) return dht.size() === 0 ? 'waiting for a server of the DHT' : 'next region now'
    const dueMs = this.#roots.nextDueMs(nowMs)
    return dueMs === undefined ? 'nothing is due' : `next region in ${formatTime(dueMs - nowMs)}`
  }
}
