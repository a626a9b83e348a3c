// Announces to the DHT the root CIDs that this peer provides, and renews these "provider records" before they expire.
//
// The roots are kept in a durable table and processed by "region": a part of the DHT's keyspace whose keys have the
// same nearest servers (see sweep.ts). New roots take a faster path (new-roots.ts). The number of lookups is bounded by
// the size of the network, however many roots there are, and a restart resumes where the last run stopped. Members of a
// cluster need neither lookups nor the faster path (cluster-servers.ts).
//
// The announcer does not check that the blocks are stored. Withdrawing a root only stops its renewal: the servers'
// records expire 48 hours after the last announcement.

import type { CID } from 'multiformats/cid'
import { type Abortable, withDeadline } from '../../base/abort.ts'
import type { Log } from '../../base/log.ts'
import { Lru } from '../../base/lru.ts'
import { type StepResult, WakeableWorker, type Worker, whileActive } from '../../base/worker.ts'
import { inlineBytes } from '../../core/block.ts'
import { dhtKeys, isSha256Key } from '../../core/dht-key.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Dht, Table } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { counted, formatTime } from '../../core/units.ts'
import { type Batch, batchFor, type ClusterDeps, clusterRegion } from './cluster-servers.ts'
import { type ExploreDeps, explore, type Region } from './explore.ts'
import { Follower, type Following } from './follower.ts'
import { isWithin, positionOf, positionOfPeer, prefixOf, startOf } from './keyspace.ts'
import { routingLimits, routingTimes } from './limits.ts'
import { NewRoots, newRootEveryMs } from './new-roots.ts'
import { Roots } from './roots.ts'
import { sendProviderRecords } from './send-records.ts'
import { postponed, type Root, type Server } from './sweep.ts'

export interface AnnouncerDeps extends ExploreDeps {
  dht: Pick<Dht, 'size' | 'closest' | 'addProviders' | 'listsSelf'>
  table: Table
  /** Enables follower.ts. Only the open network needs it: members find holders through the cluster's records. */
  following?: Following | undefined
  /** Set in a private network. */
  cluster?: ClusterDeps | undefined
  log: Log
}

/**
 * Whether a DHT lookup of one of this peer's roots finds this peer. `empty`: there is no root. `waiting`: no sampled
 * root has been announced yet. `unknown`: the lookup was not possible or took too long.
 */
export type Findability = 'found' | 'missing' | 'empty' | 'waiting' | 'unknown'

/** The timeout of `probe`, short because a user is waiting. */
const probeMs = 5_000

export interface Announcer {
  /**
   * Queues a root to be announced once there are servers. It is durable only with the next commit, so call this again
   * after a crash.
   */
  announce(cid: CID, options?: Abortable): Promise<void>
  /** Stops announcing a root. Resolves when that is durable. */
  withdraw(cid: CID, options?: Abortable): Promise<void>
  /** Announces due roots, one region per step. */
  readonly worker: Worker
  /** Announces new roots, one per step. */
  readonly newRoots: Worker
  /** The number of keys that are announced or waiting. */
  size(): number
  /** The delay of the most overdue announcement. */
  lateMs(): number
  /** Announces again when servers change. */
  readonly follower: Worker | undefined
  /** Looks up a random root as another peer would. */
  probe(options: Abortable): Promise<Findability>
}

export async function openAnnouncer(ports: AnnouncerDeps): Promise<Announcer> {
  const deps = { ...ports, known: new Lru<PeerId, Server>(routingLimits.serversKnownMax) }
  const roots = new Roots(deps.table, { keepsHolders: deps.following !== undefined })
  // A fraction, derived from this peer's ID, that shifts its renewal times, so that peers do not all renew at once.
  const phase = startOf(prefixOf(positionOfPeer(deps.self)))
  const worker = new AnnouncingWorker(deps, { roots, phase })
  const newRoots = new NewRoots(deps, { roots, phase })
  const intake = new RootIntake(deps, { roots, newRoots, worker })

  return {
    worker,
    newRoots,
    follower: deps.following && new Follower({ ...deps, ...deps.following, roots, phase }),
    probe: (options) => probe(deps, roots, options),
    size: () => roots.total,
    lateMs() {
      const nowMs = deps.clock.nowMs()
      const dueMs = roots.firstDue(nowMs)?.dueMs
      // Roots stored by the first potluck version have a due time of 0.
      return dueMs ? Math.max(0, nowMs - dueMs) : 0
    },
    async announce(cid, { signal } = {}) {
      signal?.throwIfAborted()
      // An identity CID contains its content, so no peer looks it up.
      if (inlineBytes(cid)) return
      await Promise.all(dhtKeys(cid.multihash).map((key) => intake.add(key)))
    },
    async withdraw(cid, { signal } = {}) {
      signal?.throwIfAborted()
      await Promise.all(dhtKeys(cid.multihash).map((key) => roots.remove(positionOf(key))))
    },
  }
}

interface IntakeParts {
  roots: Roots
  newRoots: NewRoots
  worker: AnnouncingWorker
}

/** Adds roots to the table, and decides when each is first announced and by which worker. */
class RootIntake {
  readonly #deps: AnnouncerDeps
  readonly #parts: IntakeParts
  /** The batch that a member of a cluster is currently filling. */
  #batch: Batch | undefined

  constructor(deps: AnnouncerDeps, parts: IntakeParts) {
    this.#deps = deps
    this.#parts = parts
  }

  async add(key: Uint8Array): Promise<void> {
    const { clock, cluster, dht } = this.#deps
    const { roots, newRoots, worker } = this.#parts
    const position = positionOf(key)
    const nowMs = clock.nowMs()

    // A member of a cluster adds the root to its next batch.
    if (cluster && dht.size() > 0) {
      this.#batch = batchFor(this.#batch, Math.floor(nowMs))
      const isNew = await roots.add(key, position, this.#batch.dueMs)
      if (isNew) worker.wake()
      return
    }

    // Round due times, so that roots added in quick succession reach each server in one batch. Without servers, round
    // more coarsely, or the backlog would have a separate due time for every second.
    const periodMs = Math.floor(nowMs / routingTimes.newRootMs) * routingTimes.newRootMs
    const batchMs = dht.size() > 0 ? Math.ceil(nowMs / newRootEveryMs) * newRootEveryMs : periodMs

    // Take the faster path if it has room. The root's due time in the table is then only a fallback.
    if (newRoots.hasRoom) {
      const fallbackDueMs = periodMs + 2 * routingTimes.newRootMs
      await newRoots.add(position, roots.add(key, position, fallbackDueMs))
      return
    }

    // Otherwise the root waits for its region.
    const isNew = await roots.add(key, position, batchMs)
    if (isNew) worker.wake()
  }
}

async function probe(
  { dht, random, clock, cluster }: AnnouncerDeps,
  roots: Roots,
  options: Abortable,
): Promise<Findability> {
  if (roots.total === 0) return 'empty'
  if (!dht.listsSelf || dht.size() === 0) return 'unknown'
  if (cluster && roots.total > routingLimits.clusterRootsMax) return 'unknown'

  // The random position may be after the last root, so sample the first roots too.
  const sample = [...roots.after(random.bytes(32), '', 16), ...roots.after(undefined, '', 16)]
  // `attempt` is 1 for a root that has never been announced.
  const root = sample.find(({ attempt, key }) => attempt !== 1 && isSha256Key(key))
  if (!root) return 'waiting'

  try {
    const lookUp = (signal: AbortSignal) => dht.listsSelf!(root.key, { signal })
    const isListed = await withDeadline(clock, probeMs, 'a lookup', lookUp, options)
    return isListed ? 'found' : 'missing'
  } catch {
    options.signal?.throwIfAborted()
    return 'unknown'
  }
}

class AnnouncingWorker extends WakeableWorker {
  readonly name = 'announcing'
  readonly #deps: AnnouncerDeps
  readonly #roots: Roots
  readonly #phase: number
  #cachedRegion: { region: Region; atMs: number } | undefined
  #currentActivity: string | undefined

  constructor(deps: AnnouncerDeps, { roots, phase }: { roots: Roots; phase: number }) {
    super()
    this.#deps = deps
    this.#roots = roots
    this.#phase = phase
  }

  status(): string {
    const { total, waiting } = this.#roots
    if (total === 0) return 'nothing to announce'

    const activity = this.#currentActivity ?? this.#nextActivityText()
    return `announced ${total - waiting} of ${counted(total, 'root')}; ${activity}`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { dht, clock } = this.#deps
    const nowMs = clock.nowMs()
    const firstDueRoot = this.#roots.firstDue(nowMs)
    if (!firstDueRoot) return this.#waitForNextDue(nowMs)

    if (dht.size() === 0) return { next: 'later', delayMs: routingTimes.serversPollMs, idleMs: times.idleCheckMs }

    try {
      this.#currentActivity = 'looking for servers'
      const region = await this.#regionAround(firstDueRoot, signal)
      const roots = this.#roots.dueWithin(region.prefix, clock.nowMs(), routingLimits.sweepRootsMax)
      await this.#announce(roots, region, signal)
    } catch (error) {
      // Postpone the failed root, so that it does not block the others.
      if (!signal.aborted) await this.#roots.update([postponed(firstDueRoot, clock.nowMs())])
      throw error
    } finally {
      this.#currentActivity = undefined
    }
    return { next: 'now' }
  }

  #waitForNextDue(nowMs: number): StepResult {
    const nextDueMs = this.#roots.nextDueMs(nowMs) ?? Number.POSITIVE_INFINITY
    const waitMs = nextDueMs - nowMs

    // While the peer is idle, a renewal may be delayed, since records live long enough. Roots that await a retry or
    // are due soon are not delayed.
    const isUrgent = this.#roots.waiting > 0 || waitMs <= routingTimes.announceRetryMostMs
    return whileActive(Math.min(waitMs, routingTimes.announcePollMs), { unless: isUrgent })
  }

  async #regionAround({ key, position }: Root, signal: AbortSignal): Promise<Region> {
    const { clock, cluster } = this.#deps
    const memberRegion = cluster && clusterRegion(cluster, this.#roots.total)
    if (memberRegion) return memberRegion

    const cached = this.#cachedRegion
    const isFresh = cached && clock.monotonicMs() - cached.atMs < routingTimes.regionFreshMs
    if (isFresh && isWithin(position, cached.region.prefix)) return cached.region

    const isAlone = (prefix: string) => this.#roots.dueWithin(prefix, clock.nowMs(), 2).length < 2
    const region = await explore(this.#deps, key, isAlone, { signal })

    // Cache the region for the next roots, unless it covers only this root (its prefix is then a whole position).
    // A lone member explores again for each batch, so that a hub that has just connected gets the next one.
    if (!cluster && region.prefix.length <= routingLimits.exploreBitsMax)
      this.#cachedRegion = { region, atMs: clock.monotonicMs() }
    return region
  }

  async #announce(roots: Root[], region: Region, signal: AbortSignal): Promise<void> {
    this.#currentActivity = `announcing ${counted(roots.length, 'root')}`
    const options = { atATime: routingLimits.sweepServersInFlight, phase: this.#phase, signal }
    const sent = await sendProviderRecords(this.#deps, { roots, region }, options)

    // Remove the failed servers, so that the region's remaining roots use the next nearest ones. If at least half
    // failed, drop the cached region, so that it is explored again.
    for (const server of sent.failed) region.servers.delete(server.peer)
    if (2 * sent.failed.length >= sent.servers) this.#cachedRegion = undefined

    await this.#roots.update(sent.roots)
  }

  #nextActivityText(): string {
    const { dht, clock } = this.#deps
    const nowMs = clock.nowMs()

    if (this.#roots.firstDue(nowMs)) return dht.size() === 0 ? 'waiting for a server of the DHT' : 'next region now'
    const dueMs = this.#roots.nextDueMs(nowMs)
    return dueMs === undefined ? 'nothing is due' : `next region in ${formatTime(dueMs - nowMs)}`
  }
}
