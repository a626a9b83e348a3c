// Keeps this peer's provider records on their nearest DHT servers as servers join and leave. A "root" is a CID that
// this peer announces, its "holders" are the servers that have accepted it, and a "region" is a part of the keyspace
// with a common prefix.
//
// After a change, the worker makes a pass over the regions that have roots, and looks up their servers. If more than a
// quarter of a root's nearest servers lack it, the root is announced to the ones lacking it. After a successful pass,
// no further one runs while all its servers stay connected and no new server appears.
import { Lru } from '../../base/lru.ts'
import { TokenBucket } from '../../base/token-bucket.ts'
import { type StepResult, WakeableWorker } from '../../base/worker.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Dht, ServerWatch } from '../../core/ports.ts'
import { counted } from '../../core/units.ts'
import { type ExploreDeps, explore, type Region } from './explore.ts'
import { isWithin, lastPositionIn, type Prefix } from './keyspace.ts'
import { routingLimits } from './limits.ts'
import { PassSchedule } from './pass-schedule.ts'
import { RecordLoss } from './record-loss.ts'
import type { Roots } from './roots.ts'
import { type Budget, type SendDeps, sendProviderRecords } from './send-records.ts'
import { lacksHolders, nearest, type Root } from './sweep.ts'

/** Limits the rate of region lookups, and so the cost in a large network, where servers change constantly. */
const regionRate = { perSecond: 1 / 20, burst: 32 }
const sleepMostMs = 3_600_000
/** The pause between two steps of a pass. */
const stepPauseMs = 1
/** The empty prefix, which every position has. */
const wholeKeyspace: Prefix = ''

export interface Following {
  servers: ServerWatch
  /** Republishes this peer's IPNS record if its servers have changed, and returns those servers. */
  followName(signal: AbortSignal): Promise<PeerId[]>
}

interface Pass {
  /** The position up to which this pass has checked the roots. */
  after?: Uint8Array
  region?: Region
  /** Whether the servers of `region` have lost the records that they accepted. */
  hasLostRecords?: boolean
  /** The servers of all regions so far. */
  servers: Set<PeerId>
}

type FollowerDeps = ExploreDeps &
  SendDeps &
  Following & {
    dht: Pick<Dht, 'listsSelf'>
    roots: Roots
    /** This peer's offset in the cycle in which announcements are renewed (see `nextSlotMs`). */
    phase: number
    /** Set if `roots` has the keys of inner nodes. */
    budget?: Budget
  }

export class Follower extends WakeableWorker {
  readonly name: string
  readonly #deps: FollowerDeps
  readonly #lookupBudget: TokenBucket
  /**
   * For each region, a fingerprint of the roots and of its servers at the last check. An unchanged region is skipped.
   */
  readonly #checkedRegions = new Lru<Prefix, string>(routingLimits.serversKnownMax)
  readonly #schedule: PassSchedule
  readonly #recordLoss: RecordLoss
  /** The pass in progress; undefined between passes. */
  #pass: Pass | undefined
  #sentRecordCount = 0

  constructor(deps: FollowerDeps) {
    super()
    this.name = `following the servers of the DHT${deps.budget ? ' for directories and files' : ''}`
    this.#deps = deps
    this.#lookupBudget = new TokenBucket(deps.clock, regionRate)
    this.#recordLoss = new RecordLoss(deps)
    this.#schedule = new PassSchedule(deps.clock, () => this.wake())

    deps.servers.onChange(() => this.#schedule.request())
    this.#schedule.request()
  }

  status(): string {
    return `sent ${counted(this.#sentRecordCount, 'provider record')} to DHT servers that lacked them`
  }

  /** Waits until a pass is due, and then advances it by one region or batch on each call until it ends. */
  async step(signal: AbortSignal): Promise<StepResult> {
    const { dht, followName } = this.#deps

    if (!this.#pass) {
      const waitMs = this.#schedule.waitMs()
      if (waitMs > 0) return { next: 'later', delayMs: Math.min(waitMs, sleepMostMs) }
      this.#schedule.notePassBegun()
    }

    try {
      // Without servers, skip the pass: the first one that connects schedules another.
      if (dht.size() > 0) {
        this.#pass ??= { servers: new Set(await followName(signal)) }
        const outcome = await this.#advance(this.#pass, signal)
        if (outcome !== 'finished') return { next: 'later', delayMs: outcome.pauseMs }
      }
    } catch (error) {
      this.#schedule.request()
      throw error
    }

    this.#endPass()
    return { next: 'now' }
  }

  #endPass(): void {
    const { dht, servers } = this.#deps
    const pass = this.#pass

    // Schedule another pass if a server is not connected, because no event would report its loss.
    const hasDisconnected = pass?.servers.values().some((peer) => !servers.isConnected(peer))
    if (hasDisconnected) this.#schedule.request()

    // If the pass ended for lack of servers, its current region may be unfinished. Make the next pass check it again.
    if (dht.size() === 0 && pass?.region) this.#checkedRegions.delete(pass.region.prefix)

    this.#pass = undefined
  }

  /** Checks the next roots of the pass, which visits them in the order of their positions in the keyspace. */
  async #advance(pass: Pass, signal: AbortSignal): Promise<{ pauseMs: number } | 'finished'> {
    const [first, second] = this.#deps.roots.after(pass.after, wholeKeyspace, 2)
    if (!first) return 'finished'

    const budgetWaitMs = this.#deps.budget?.waitMs() ?? 0
    if (budgetWaitMs > 0) return { pauseMs: budgetWaitMs }

    if (pass.region && isWithin(first.position, pass.region.prefix)) {
      await this.#checkBatch(pass, pass.region, first, signal)
      return { pauseMs: stepPauseMs }
    }

    // The next root is in another region, whose servers have to be looked up.
    const waitMs = this.#lookupBudget.waitMs(1)
    if (waitMs > 0) return { pauseMs: Math.ceil(waitMs) }
    this.#lookupBudget.take(1)

    await this.#enterRegion(pass, first, second, signal)
    return { pauseMs: stepPauseMs }
  }

  /**
   * Moves the pass to the region around `first`, its next root. Skips the region if nothing has changed since its last
   * check, and otherwise checks its first batch. `second` is the root after `first`.
   */
  async #enterRegion(pass: Pass, first: Root, second: Root | undefined, signal: AbortSignal): Promise<void> {
    // `explore` asks whether `first` is the last root with a prefix. Roots are sorted, so only `second` matters.
    const isLastRootIn = (prefix: string): boolean => !second || !isWithin(second.position, prefix)
    const region = await explore(this.#deps, first.key, isLastRootIn, { signal })
    pass.region = region
    for (const peer of region.servers.keys()) pass.servers.add(peer)

    const fingerprint = this.#fingerprintOf(region)
    pass.hasLostRecords = await this.#recordLoss.detect(first, region, signal)

    const isUnchanged = !pass.hasLostRecords && this.#checkedRegions.get(region.prefix) === fingerprint
    if (isUnchanged) {
      pass.after = lastPositionIn(region.prefix)
      return
    }

    this.#checkedRegions.set(region.prefix, fingerprint)
    await this.#checkBatch(pass, region, first, signal)
  }

  /** Changes whenever the roots are updated, or a server joins or leaves the region. */
  #fingerprintOf(region: Region): string {
    const serverIds = [...region.servers.keys()].sort()
    return [this.#deps.roots.updates, ...serverIds].join()
  }

  /** Announces the region's next roots where they are missing, and moves the pass on, at least past `first`. */
  async #checkBatch(pass: Pass, region: Region, first: Root, signal: AbortSignal): Promise<void> {
    const stored = this.#deps.roots.after(pass.after, region.prefix, limits.announcedAtOnce)
    // If the servers have lost their records, none of them counts as a holder, so all are sent the roots again.
    const batch = pass.hasLostRecords ? stored.map((root) => ({ ...root, holders: [] })) : stored
    await this.#announceMissing(batch, region, signal)

    const lastChecked = batch.at(-1) ?? first
    pass.after = lastChecked.position
  }

  async #announceMissing(batch: Root[], region: Region, signal: AbortSignal): Promise<void> {
    const { roots, phase, clock } = this.#deps
    const servers = [...region.servers.values()]

    // Skip the roots that announcer.ts is about to send: new ones, and those that are due. A root whose announcement
    // has failed is not skipped, because its retry may be an hour away.
    const isLeftToAnnouncer = (root: Root): boolean => isNew(root) || root.dueMs <= clock.nowMs()
    const lacking = batch.filter(
      (root) => !isLeftToAnnouncer(root) && lacksHolders(root.holders, nearest(servers, root.position)),
    )
    if (lacking.length === 0) return

    const options = { atATime: routingLimits.sweepServersInFlight, phase, signal }
    const sent = await sendProviderRecords(this.#deps, { roots: lacking, region }, options)
    this.#deps.budget?.spend(sent.records)

    // Store the new holders but keep the due times, because the records on the earlier holders were not renewed.
    await roots.noteHolders(sent.roots)
    this.#sentRecordCount += sent.records
    if (sent.records > 0) this.#schedule.noteRecordsSent()
    if (sent.failed.length === 0) return

    this.#checkedRegions.delete(region.prefix)
    this.#schedule.request()
  }
}

/** True if the root still waits for its first announcement. */
function isNew({ attempt }: Root): boolean {
  return attempt === 1
}
