// The peers of `sim network` that run in this process: real libp2p hosts on loopback, in one private network, with
// their state in memory. They run the steps of a plan on schedule and report each outcome. A killed peer drops its
// connections without notice, as in a crash. A power failure, which leaves connections hanging, is not modeled.
import { readdirSync } from 'node:fs'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { withDeadline } from '../../base/abort.ts'
import { sleep, systemClock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { abandoned, handledElsewhere } from '../../base/failures.ts'
import { silentLog } from '../../base/log.ts'
import { systemRandom } from '../../base/random.ts'
import { memoryTable } from '../../content/store/memory.ts'
import type { PeerId } from '../../core/peer.ts'
import { times } from '../../core/times.ts'
import { LookupPath } from '../../network/p2p/dht/lookup-path.ts'
import type { Host } from '../../network/p2p/host.ts'
import { newIdentity } from '../../network/p2p/identity.ts'
import { openHost } from '../../network/p2p/open-host.ts'
import type { Secrets } from '../../network/p2p/secrets/secrets.ts'
import { contentKey, type Step } from './swarm-plan.ts'

/** The result of a step. */
export type Outcome =
  { do: 'start'; peer: PeerId; address: string; tookMs: number } | { do: 'kill'; peer: PeerId } | AskOutcome

export interface AskOutcome {
  do: 'announce' | 'find' | 'closest'
  peer: PeerId
  content: number
  /**
   * True if `find` found the announcer, `announce` reached at least half of the servers, or `closest` got an answer.
   */
  ok: boolean
  tookMs: number
  asked: number
  failed: number
  hops?: number
  /** The servers that `closest` returned, nearest first. */
  found?: PeerId[]
  /** The reason for a failure. */
  why?: string
}

/** The combined resource use and routing table size of the peers in this process. */
export interface Gauge {
  peers: number
  rssBytes: number
  /** Resident memory before the first peer was started. */
  emptyRssBytes: number
  heapBytes: number
  /** CPU time since the process began. */
  cpuMs: number
  connections: number
  /** Entries in all routing tables. */
  known: number
  /** The p99 event loop delay since the last sample. It adds to every step of a lookup. */
  lateMs: number
  /** Open file descriptors; 0 on systems without /proc. */
  files: number
}

const rawCodec = 0x55
const lateResolutionMs = 10

export class SwarmPeers implements AsyncDisposable {
  readonly #secrets: Secrets
  readonly #seed: number
  readonly #hosts = new Map<PeerId, Host>()
  readonly #closing = new Set<Promise<unknown>>()
  readonly #emptyRssBytes = process.memoryUsage.rss()
  readonly #eventLoopDelays = monitorEventLoopDelay({ resolution: lateResolutionMs })

  constructor({ secrets, seed }: { secrets: Secrets; seed: number }) {
    this.#secrets = secrets
    this.#seed = seed
    this.#eventLoopDelays.enable()
  }

  /** Starts each step on schedule without waiting for earlier ones, and resolves when all are done. */
  async run(steps: readonly Step[]): Promise<Outcome[]> {
    const startedMs = systemClock.monotonicMs()
    const running: Promise<Outcome>[] = []
    for (const step of steps) {
      const waitMs = startedMs + step.atMs - systemClock.monotonicMs()
      if (waitMs > 0) await sleep(systemClock, waitMs)

      const outcome = this.#runStep(step)
      outcome.catch(handledElsewhere)
      running.push(outcome)
    }
    return await Promise.all(running)
  }

  /** Samples resource use, and resets the histogram of event loop delays. */
  gauge(): Gauge {
    // The histogram is in nanoseconds, and its values include the sampling interval.
    const lateMs = Math.max(0, this.#eventLoopDelays.percentile(99) / 1e6 - lateResolutionMs)
    this.#eventLoopDelays.reset()

    const hosts = [...this.#hosts.values()]
    const { user, system } = process.cpuUsage()
    const sum = (of: (host: Host) => number) => hosts.reduce((total, host) => total + of(host), 0)

    return {
      peers: hosts.length,
      rssBytes: process.memoryUsage.rss(),
      emptyRssBytes: this.#emptyRssBytes,
      heapBytes: process.memoryUsage().heapUsed,
      cpuMs: (user + system) / 1_000,
      connections: sum((host) => host.status().connections),
      known: sum((host) => host.dht.size()),
      lateMs,
      files: openFiles(),
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#eventLoopDelays.disable()
    for (const peer of this.#hosts.keys()) this.#kill(peer)
    await Promise.all(this.#closing)
  }

  async #runStep(step: Step): Promise<Outcome> {
    if (step.do === 'start') return await this.#start(step.bootstrap)
    if (step.do === 'kill') {
      this.#kill(step.peer)
      return { do: 'kill', peer: step.peer }
    }

    const path = new LookupPath()
    const startedMs = systemClock.monotonicMs()
    const { peer, content } = step
    const host = this.#hosts.get(peer)

    let result: Pick<AskOutcome, 'ok' | 'why' | 'found'>
    try {
      if (!host) throw new Error('this peer is not running')
      result = await withDeadline(systemClock, times.lookUpMs, 'the lookup', (signal) =>
        this.#ask(host, step, { path, signal }),
      )
    } catch (error) {
      result = { ok: false, why: sentenceOf(error) }
    }

    const tookMs = systemClock.monotonicMs() - startedMs
    const { asked, failed, hops } = path
    return { do: step.do, peer, content, ...result, tookMs, asked, failed, ...(hops !== undefined && { hops }) }
  }

  async #ask(
    { dht }: Host,
    step: Step & { do: AskOutcome['do'] },
    options: { path: LookupPath; signal: AbortSignal },
  ): Promise<Pick<AskOutcome, 'ok' | 'why' | 'found'>> {
    const key = contentKey(this.#seed, step.content)
    if (step.do === 'find') {
      const cid = CID.createV1(rawCodec, Digest.decode(key))
      for await (const { peer } of dht.findProviders(cid, options)) {
        if (peer === step.announcer) return { ok: true }
      }
      return { ok: false, why: 'the search ended without the announcer' }
    }

    const servers = await dht.closest(key, options)
    if (step.do === 'closest') return { ok: true, found: servers.map(({ peer }) => peer) }

    const { signal } = options
    const results = await Promise.allSettled(servers.map((server) => dht.addProviders(server, [key], { signal })))
    const failures = results.filter((result) => result.status === 'rejected')
    const hasReachedEnough = failures.length * 2 <= servers.length
    return hasReachedEnough ? { ok: true } : { ok: false, why: sentenceOf(failures[0]!.reason) }
  }

  async #start(bootstrap: string[]): Promise<Outcome> {
    const startedMs = systemClock.monotonicMs()
    const host = await openHost(
      { clock: systemClock, random: systemRandom, log: silentLog, datastore: memoryTable() },
      {
        identity: newIdentity(),
        listen: ['/ip4/127.0.0.1/tcp/0'],
        bootstrap,
        network: { kind: 'private', secrets: this.#secrets },
        mdns: false,
      },
    )

    const peer = host.network.self
    this.#hosts.set(peer, host)
    const tookMs = systemClock.monotonicMs() - startedMs
    return { do: 'start', peer, address: host.network.addresses()[0]!, tookMs }
  }

  #kill(peer: PeerId): void {
    const host = this.#hosts.get(peer)
    if (!host) return
    this.#hosts.delete(peer)

    // Drop all connections first, so that the orderly shutdown cannot notify other peers.
    host.changeSecrets(this.#secrets, { only: [] })
    const closing = Promise.resolve(host[Symbol.asyncDispose]()).catch(abandoned)
    this.#closing.add(closing)
    void closing.then(() => this.#closing.delete(closing))
  }
}

function openFiles(): number {
  try {
    return readdirSync('/proc/self/fd').length
  } catch {
    return 0
  }
}
