// The worker that announces due roots to the DHT. Each step finds the servers of one "region", a part of the keyspace
// whose keys have the same nearest servers, and sends them the due roots of that region.

import { type StepResult, WakeableWorker, whileActive } from '../../base/worker.ts'
import { times } from '../../core/times.ts'
import { counted, formatTime } from '../../core/units.ts'
import type { AnnouncerDeps } from './announcer-deps.ts'
import { clusterRegion } from './cluster-servers.ts'
import { explore, type Region } from './explore.ts'
import { isWithin } from './keyspace.ts'
import { routingLimits, routingTimes } from './limits.ts'
import type { Roots } from './roots.ts'
import { type Budget, sendProviderRecords } from './send-records.ts'
import { postponed, type Root } from './sweep.ts'

interface Parts {
  roots: Roots
  phase: number
  /** Set if `roots` has the keys of inner nodes. */
  budget?: Budget
}

export class AnnouncingWorker extends WakeableWorker {
  readonly name: string
  /** True while it polls for a first server. It then also adds the gathered roots, without being woken. */
  isWaitingForServer = false
  readonly #deps: AnnouncerDeps
  readonly #roots: Roots
  readonly #phase: number
  readonly #budget: Budget | undefined
  readonly #noun: string
  #cachedRegion: { region: Region; atMs: number } | undefined
  #currentActivity: string | undefined

  constructor(deps: AnnouncerDeps, { roots, phase, budget }: Parts) {
    super()
    this.name = budget ? 'announcing directories and files' : 'announcing'
    this.#noun = budget ? 'inner node' : 'root'
    this.#budget = budget
    this.#deps = deps
    this.#roots = roots
    this.#phase = phase
  }

  status(): string {
    const { total, waiting } = this.#roots
    if (total === 0) return 'nothing to announce'

    const activity = this.#currentActivity ?? this.#nextActivityText()
    return `announced ${total - waiting} of ${counted(total, this.#noun)}; ${activity}`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { dht, clock } = this.#deps
    this.isWaitingForServer = false
    await this.#roots.addGathered()

    if (this.#budget && this.#roots.total === 0) return { next: 'later', delayMs: Number.POSITIVE_INFINITY }

    const budgetWaitMs = this.#budget?.waitMs() ?? 0
    if (budgetWaitMs > 0) return { next: 'later', delayMs: budgetWaitMs }

    const nowMs = clock.nowMs()
    const firstDueRoot = this.#roots.firstDue(nowMs)
    if (!firstDueRoot) return this.#waitForNextDue(nowMs)

    this.isWaitingForServer = dht.size() === 0
    if (this.isWaitingForServer)
      return { next: 'later', delayMs: routingTimes.serversPollMs, idleMs: times.idleCheckMs }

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

    const hasNoOtherDueRoot = (prefix: string) => this.#roots.dueWithin(prefix, clock.nowMs(), 2).length < 2
    const region = await explore(this.#deps, key, hasNoOtherDueRoot, { signal })

    // A region with a longer prefix covers only this root, and is of no use for the next ones.
    const coversOthers = region.prefix.length <= routingLimits.exploreBitsMax
    // In a cluster, this is reached only while no other member is online. Nothing is cached then, so that a hub that has
    // just connected gets the next roots.
    if (!cluster && coversOthers) this.#cachedRegion = { region, atMs: clock.monotonicMs() }
    return region
  }

  async #announce(roots: Root[], region: Region, signal: AbortSignal): Promise<void> {
    this.#currentActivity = `announcing ${counted(roots.length, this.#noun)}`
    const options = { atATime: routingLimits.sweepServersInFlight, phase: this.#phase, signal }
    const sent = await sendProviderRecords(this.#deps, { roots, region }, options)
    this.#budget?.spend(sent.records)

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
