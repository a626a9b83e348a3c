// `sim sweep`: the real announcer, with its table on a real disk, announces CIDs to thousands of simulated DHT servers
// under churn. A sweep is one pass over all CIDs, and is repeated once per cycle. The announcer is stopped halfway
// through its first sweep, and must resume. The following cycles track how many servers have the records of a sample of
// the roots, and occasionally add a new root.
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { silentLog } from '../../../base/log.ts'
import { hourMs, minuteMs } from '../../../base/quantities.ts'
import { type Random, seededRandom } from '../../../base/random.ts'
import { WorkerLoop } from '../../../base/worker.ts'
import { codecs, sha256Code } from '../../../core/block.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Table } from '../../../core/ports.ts'
import { formatSize } from '../../../core/units.ts'
import { type Announcer, openAnnouncer } from '../../../network/routing/announcer.ts'
import { routingTimes } from '../../../network/routing/limits.ts'
import { NodeError } from '../../../peer/home/errors.ts'
import { PeerClock, SimulatedTime } from '../clock.ts'
import { overriding } from '../overriding.ts'
import { fork } from '../random.ts'
import { isSampled, SweptServers } from './servers.ts'

export interface SweepOptions {
  cids: number
  servers: number
  /** The fraction of servers that are replaced in a cycle. */
  replaced: number
  /** The number of announcement cycles after the first sweep. */
  cycles: number
  seed: number
  /** An empty table on a disk. */
  table: Table
  /** Bytes that this process keeps in memory. */
  memoryBytes: () => number
  signal: AbortSignal
  say: (sentence: string) => void
}

export interface SweepResult {
  cids: number
  servers: number
  replaced: number
  seed: number
  /** The number of DHT lookups in the first sweep, then in each later cycle. */
  lookups: number[]
  /** The number of streams opened in the first sweep, then in each later cycle. */
  streams: number[]
  /** Simulated time that the first sweep took. */
  firstSweepMs: number
  memoryBytesPerCid: number
  /** For each root added during a sweep, the time until the first and the last of its servers had the record. */
  newRoots: { firstMs: number; lastMs: number }[]
  /** By hours since a root was announced, how many of the 20 nearest servers have its record. */
  holders: { hours: number; mean: number; least: number }[]
  searches: number
  found: number
}

const stepMs = 10 * minuteMs
const addedAtOnce = 5_000
const firstSweepLimitMs = 24 * hourMs

export interface Room {
  freeMemoryBytes: number
  freeDiskBytes: number
}

const serverBytes = 2_000
/** Disk space per CID: two table rows, and as much again while pages are rewritten. */
const cidBytes = 1_000

/** Throws if there are no CIDs or servers, or if the run would not fit in memory or on disk. */
export function checkRoom({ cids, servers }: Pick<SweepOptions, 'cids' | 'servers'>, room: Room): void {
  if (cids < 1 || servers < 1) {
    throw new NodeError('REQUEST_INVALID', 'a sweep needs at least 1 CID, and 1 server to announce it to')
  }

  requireSpace(`${servers.toLocaleString('en')} servers`, { needed: servers * serverBytes, free: room.freeMemoryBytes })
  requireSpace(`${cids.toLocaleString('en')} CIDs`, { needed: cids * cidBytes, free: room.freeDiskBytes })
}

function requireSpace(what: string, { needed, free }: { needed: number; free: number }): void {
  if (needed > free) {
    const message = `${what} need ${formatSize(needed)}, but only ${formatSize(free)} is free; simulate fewer`
    throw new NodeError('REQUEST_INVALID', message)
  }
}

export async function simulateSweep(options: SweepOptions): Promise<SweepResult> {
  const sweep = new SweepSimulation(options)
  await sweep.add(options.cids)
  await sweep.first()
  for (let cycle = 0; cycle < options.cycles; cycle++) await sweep.cycle()
  return await sweep.end()
}

class SweepSimulation {
  readonly #options: SweepOptions
  readonly #time = new SimulatedTime()
  readonly #clock = new PeerClock(this.#time)
  readonly #random: Random
  readonly #servers: SweptServers
  readonly #table: Table
  /** Pending writes to the real table. Simulated time must not advance until they finish. */
  readonly #writes = new Set<Promise<void>>()
  readonly #self: PeerId
  readonly #sample: Uint8Array[] = []
  readonly #result: SweepResult
  /** How many servers had a sampled root's provider record, by hours since the root's last announcement. */
  readonly #holders = new Map<number, { sum: number; count: number; least: number }>()
  readonly #baselineMemoryBytes: number
  #announcer: Announcer | undefined
  #loops: WorkerLoop[] = []
  /** The fraction of a server whose replacement is carried over to the next step. */
  #replacedOwed = 0

  constructor(options: SweepOptions) {
    const { cids, servers, replaced, seed } = options
    this.#options = options
    this.#random = seededRandom(seed)
    this.#servers = new SweptServers({ clock: this.#clock, random: fork(this.#random) }, servers)

    this.#table = overriding(options.table, {
      write: (operations) => {
        const write: Promise<void> = options.table.write(operations).finally(() => this.#writes.delete(write))
        this.#writes.add(write)
        return write
      },
    })

    this.#self = '12D3KooWEyoppNCUx8Yx66oV9fJnriXwCcXwDDUA2kj6vnc6iDEp' as PeerId
    const none = { firstSweepMs: 0, memoryBytesPerCid: 0, searches: 0, found: 0 }
    this.#result = { cids, servers, replaced, seed, lookups: [], streams: [], ...none, newRoots: [], holders: [] }
    this.#baselineMemoryBytes = options.memoryBytes()
  }

  /** Adds roots while no peer runs, as an import does. */
  async add(count: number): Promise<void> {
    const emptyDht = { ...this.#dhtPort(), size: () => 0 }
    const announcer = await openAnnouncer({ ...this.#deps(), dht: emptyDht })

    for (let added = 0; added < count; added += addedAtOnce) {
      this.#options.signal.throwIfAborted()
      const cids = Array.from({ length: Math.min(addedAtOnce, count - added) }, () => this.#newCid())
      await Promise.all(cids.map((cid) => announcer.announce(cid)))
    }

    this.#options.say(`${count.toLocaleString('en')} CIDs are waiting to be announced`)
  }

  /** Runs the first sweep, and restarts the announcer halfway through. */
  async first(): Promise<void> {
    const startedMs = this.#time.nowMs
    await this.#open()

    // The announcer's status line begins with `announced N`.
    const announcedCount = () => Number(/^announced (\d+)/.exec(this.#announcer!.worker.status())![1])
    const { cids } = this.#options
    await this.#run(firstSweepLimitMs, () => 2 * announcedCount() >= cids)

    await this.#stop()
    await this.#open()
    await this.#announceNewRoot()
    await this.#run(firstSweepLimitMs, () => announcedCount() >= cids)

    this.#result.firstSweepMs = this.#time.nowMs - startedMs
    this.#result.memoryBytesPerCid = Math.max(0, this.#options.memoryBytes() - this.#baselineMemoryBytes) / cids
    this.#recordCycleCosts()
    this.#options.say(`the first pass of announcements took ${this.#result.lookups[0]} lookups`)
  }

  /** Runs one cycle, during which servers are gradually replaced. */
  async cycle(): Promise<void> {
    const { servers, replaced, say } = this.#options
    for (let passedMs = 0; passedMs < routingTimes.announceEveryMs; passedMs += stepMs) {
      this.#replacedOwed += (servers * replaced * stepMs) / routingTimes.announceEveryMs
      this.#servers.replace(Math.floor(this.#replacedOwed))
      this.#replacedOwed %= 1

      await this.#run(stepMs)
      if (passedMs % hourMs === 0) this.#measureSample()
      if (passedMs % (4 * hourMs) === 0) await this.#announceNewRoot()
    }

    this.#recordCycleCosts()
    say(`one cycle of repeated announcements took ${this.#result.lookups.at(-1)} lookups`)
  }

  async end(): Promise<SweepResult> {
    await this.#stop()
    this.#result.holders = [...this.#holders]
      .map(([hours, { sum, count, least }]) => ({ hours, mean: sum / count, least }))
      .sort((a, b) => a.hours - b.hours)
    return this.#result
  }

  /** The servers count from the start of the run, so subtract what earlier cycles have recorded. */
  #recordCycleCosts(): void {
    const sumOf = (counts: number[]) => counts.reduce((sum, count) => sum + count, 0)
    this.#result.lookups.push(this.#servers.lookups - sumOf(this.#result.lookups))
    this.#result.streams.push(this.#servers.streams - sumOf(this.#result.streams))
  }

  /** Records for each sampled root whether a search would find it now, and how many servers have it. */
  #measureSample(): void {
    const nowMs = this.#clock.nowMs()
    for (const key of this.#sample) {
      const announcedAtMs = this.#servers.announcedAtMs(key).filter((atMs) => atMs !== undefined)
      const holders = announcedAtMs.length
      this.#result.searches++
      if (holders > 0) this.#result.found++

      const hours = Math.floor((nowMs - Math.max(...announcedAtMs)) / hourMs)
      // The age is infinite if no server has the record.
      if (!Number.isFinite(hours)) continue
      const seen = this.#holders.get(hours) ?? { sum: 0, count: 0, least: Number.POSITIVE_INFINITY }
      this.#holders.set(hours, { sum: seen.sum + holders, count: seen.count + 1, least: Math.min(seen.least, holders) })
    }
  }

  /** Announces a new sampled root, and measures how long it takes to reach its servers. */
  async #announceNewRoot(): Promise<void> {
    let cid = this.#newCid()
    while (!isSampled(cid.multihash.bytes)) cid = this.#newCid()

    const startedMs = this.#clock.nowMs()
    void this.#announcer!.announce(cid)
    const announcedAtMs = () => this.#servers.announcedAtMs(cid.multihash.bytes)
    await this.#run(minuteMs, () => !announcedAtMs().includes(undefined))

    const arrivals = announcedAtMs().filter((atMs) => atMs !== undefined)
    const delays = arrivals.map((atMs) => atMs - startedMs)
    this.#result.newRoots.push({ firstMs: Math.min(...delays), lastMs: Math.max(...delays) })
  }

  #newCid(): CID {
    const cid = CID.createV1(codecs.raw, Digest.create(sha256Code, this.#random.bytes(32)))
    if (isSampled(cid.multihash.bytes)) this.#sample.push(cid.multihash.bytes)
    return cid
  }

  async #open(): Promise<void> {
    this.#announcer = await openAnnouncer(this.#deps())
    const { worker, newRoots } = this.#announcer
    this.#loops = [worker, newRoots].map((worker) => new WorkerLoop({ worker, clock: this.#clock, log: silentLog }))
    for (const loop of this.#loops) loop.start()
  }

  async #stop(): Promise<void> {
    await Promise.all(this.#loops.map((loop) => loop.stop()))
  }

  /** Runs simulated time, and pauses it whenever a write to the real table is pending. */
  async #run(limitMs: number, isDone: () => boolean = () => false): Promise<void> {
    const untilMs = this.#time.nowMs + limitMs
    while (this.#time.nowMs < untilMs && !isDone()) {
      this.#options.signal.throwIfAborted()
      await Promise.allSettled(this.#writes)
      await this.#time.run(untilMs - this.#time.nowMs, () => this.#writes.size > 0 || isDone())
    }
    await Promise.allSettled(this.#writes)
  }

  #dhtPort() {
    const servers = this.#servers
    return {
      size: () => servers.size(),
      closest: servers.closest.bind(servers),
      addProviders: servers.addProviders.bind(servers),
    }
  }

  #deps() {
    const random = fork(this.#random)
    return { dht: this.#dhtPort(), table: this.#table, clock: this.#clock, random, log: silentLog, self: this.#self }
  }
}
