// Announces to the DHT the root CIDs that this peer provides, and renews these "provider records" before they expire.
//
// The roots are kept in a durable table and processed by "region": a part of the DHT's keyspace whose keys have the
// same nearest servers (see sweep.ts). New roots take a faster path (new-roots.ts). The number of lookups is bounded by
// the size of the network, however many roots there are, and a restart resumes where the last run stopped. Members of a
// cluster need neither lookups nor the faster path (cluster-servers.ts).
//
// In the open network, the directories and files below the roots are announced too (inner-announcing.ts).
//
// The announcer does not check that the blocks are stored. Withdrawing a root only stops its renewal: the servers'
// records expire 48 hours after the last announcement.

import type { CID } from 'multiformats/cid'
import { type Abortable, withDeadline } from '../../base/abort.ts'
import { Lru } from '../../base/lru.ts'
import type { Worker } from '../../base/worker.ts'
import { isSha256Key } from '../../core/dht-key.ts'
import type { PeerId } from '../../core/peer.ts'
import type { AnnouncerDeps, ProvideScope } from './announcer-deps.ts'
import { AnnouncingWorker } from './announcing-worker.ts'
import { type Batch, batchFor } from './cluster-servers.ts'
import { Follower } from './follower.ts'
import { InnerAnnouncing, type InnerOptions } from './inner-announcing.ts'
import { keysOf, mayHaveChildren } from './inner-nodes.ts'
import { positionOf, positionOfPeer, prefixOf, startOf } from './keyspace.ts'
import { routingLimits, routingTimes } from './limits.ts'
import { NewRoots, newRootEveryMs } from './new-roots.ts'
import { Providing } from './providing.ts'
import { Roots } from './roots.ts'
import type { Server } from './sweep.ts'

/**
 * Whether a DHT lookup of one of this peer's roots finds this peer. `empty`: there is no root. `waiting`: no sampled
 * root has been announced yet. `unknown`: the lookup was not possible or took too long.
 */
export type Findability = 'found' | 'missing' | 'empty' | 'waiting' | 'unknown'

/** The timeout of `probe`, short because a user is waiting. */
const probeMs = 5_000
const probeSampleSize = 16
/** The empty prefix, with which every position begins. */
const wholeKeyspace = ''

export interface Announcer {
  /**
   * Queues a root to be announced once there are servers. It is durable only with a later commit, so call this again
   * after a restart. With `isSingleBlock`, nothing below it is announced.
   */
  announce(cid: CID, options?: Abortable & { isSingleBlock?: boolean }): Promise<void>
  /** Stops announcing a root. Resolves when that is durable. */
  withdraw(cid: CID, options?: Abortable): Promise<void>
  /**
   * Withdraws the roots that were released while no announcer ran. It sees raw roots only with `listsRawRoots`, and no
   * root without `inner`.
   */
  retain(isKept: (root: CID) => boolean, signal: AbortSignal): Promise<void>
  /** Announces any CID now, and resolves when a server has accepted it. Throws NOT_ANNOUNCED. */
  provide(cid: CID, options?: Abortable): Promise<void>
  /** Whether a server has accepted a record that has not expired. Only for the open network. */
  isAnnounced(cid: CID): boolean
  /** Whether the CID's record is renewed before it expires. */
  renews(cid: CID): boolean
  changeScope(scope: ProvideScope): void
  /** All its workers, including those below. */
  readonly workers: readonly Worker[]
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

interface AnnouncerOptions {
  /** Set in the open network. */
  inner?: InnerOptions | undefined
  /** Lets `retain` see raw roots too, at the cost of more writes for each. */
  listsRawRoots?: boolean
}

export async function openAnnouncer(ports: AnnouncerDeps, options: AnnouncerOptions = {}): Promise<Announcer> {
  const deps = { ...ports, known: new Lru<PeerId, Server>(routingLimits.serversKnownMax) }
  const roots = new Roots(deps.table, { keepsHolders: deps.following !== undefined })
  const phase = renewalPhaseOf(deps.self)
  const worker = new AnnouncingWorker(deps, { roots, phase })
  const newRoots = new NewRoots(deps, { roots, phase })
  const intake = new RootIntake(deps, { roots, newRoots, worker })
  const follower = deps.following && new Follower({ ...deps, ...deps.following, roots, phase })
  const inner = options.inner && new InnerAnnouncing(deps, { ...options.inner, roots, phase })
  const providing = new Providing(deps, { tables: inner ? [roots, inner.keys] : [roots], phase })

  async function withdraw(cid: CID, { signal }: Abortable = {}): Promise<void> {
    signal?.throwIfAborted()
    await Promise.all([inner?.nodes.removeRoot(cid), roots.remove(keysOf(cid).map(positionOf))])
  }

  return {
    worker,
    newRoots,
    follower,
    workers: [worker, newRoots, ...(follower ? [follower] : []), ...(inner?.workers ?? [])],
    provide: (cid, options) => providing.provide(cid, options),
    isAnnounced: (cid) => providing.isAnnounced(cid),
    renews: (cid) => keysOf(cid).every((key) => roots.find(positionOf(key))) || inner?.renews(cid) === true,
    changeScope: (scope) => inner?.changeScope(scope),
    probe: (options) => probe(deps, roots, options),
    size: () => roots.total,
    lateMs() {
      const nowMs = deps.clock.nowMs()
      const dueMs = roots.firstDue(nowMs)?.dueMs
      // Roots stored by the first potluck version have a due time of 0.
      return dueMs ? Math.max(0, nowMs - dueMs) : 0
    },
    async announce(cid, { signal, isSingleBlock } = {}) {
      signal?.throwIfAborted()
      const isListed = !isSingleBlock && (options.listsRawRoots || mayHaveChildren(cid))
      await Promise.all([isListed && inner?.nodes.addRoot(cid), ...keysOf(cid).map((key) => intake.add(key))])
    },
    withdraw,
    async retain(isKept, signal) {
      for await (const root of inner?.nodes.roots(signal) ?? []) if (!isKept(root)) await withdraw(root, { signal })
    },
  }
}

/** A fraction from 0 to 1 that shifts a peer's renewal times, so that peers do not all renew at once. */
function renewalPhaseOf(peer: PeerId): number {
  const positionBits = prefixOf(positionOfPeer(peer))
  return startOf(positionBits)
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
    const periodStartMs = roundDown(nowMs, routingTimes.newRootMs)
    const dueMs = dht.size() > 0 ? roundUp(nowMs, newRootEveryMs) : periodStartMs

    // A member that is alone can tell nobody, and each row would add pages to the commit of its next pin.
    if (cluster && worker.isWaitingForServer) return roots.gather(key, position, dueMs)

    // Take the faster path if it has room. The root's due time in the table is then only a fallback.
    if (newRoots.hasRoom) {
      const fallbackDueMs = periodStartMs + 2 * routingTimes.newRootMs
      const tableWrite = roots.add(key, position, fallbackDueMs)
      await newRoots.add(position, tableWrite)
      return
    }

    // Otherwise the root waits for its region.
    const isNew = await roots.add(key, position, dueMs)
    if (isNew) worker.wake()
  }
}

const roundDown = (timeMs: number, stepMs: number): number => Math.floor(timeMs / stepMs) * stepMs
const roundUp = (timeMs: number, stepMs: number): number => Math.ceil(timeMs / stepMs) * stepMs

async function probe(
  { dht, random, clock, cluster }: AnnouncerDeps,
  roots: Roots,
  options: Abortable,
): Promise<Findability> {
  if (roots.total === 0) return 'empty'
  if (!dht.listsSelf || dht.size() === 0) return 'unknown'
  if (cluster && roots.total > routingLimits.clusterRootsMax) return 'unknown'

  // The random position may be after the last root, so sample the first roots too.
  const afterRandomPosition = roots.after(random.bytes(32), wholeKeyspace, probeSampleSize)
  const firstRoots = roots.after(undefined, wholeKeyspace, probeSampleSize)
  const sample = [...afterRandomPosition, ...firstRoots]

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
