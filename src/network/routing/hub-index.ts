// Asks up to `limits.hubsMax` hubs in parallel, over HTTP, for the providers of a CID. It uses the configured hubs, and
// connected ones that report their HTTP port. A hub that fails or sends invalid data is skipped for a while, and does
// not affect the others. Searches also work without hubs.

import merge from 'it-merge'
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { sleep } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { waitCancelled } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import { Lru } from '../../base/lru.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import type { Network, Searching } from '../../core/ports.ts'
import { formatTime } from '../../core/units.ts'
import { type HubClientDeps, hubPeers, hubProviders } from './hub-client.ts'
import { HubBusy } from './hub-failures.ts'
import { askHubPort, hubProtocol, hubUrl } from './hub-port.ts'
import { routingLimits, routingTimes } from './limits.ts'

export interface HubIndexDeps extends HubClientDeps {
  network: Pick<Network, 'self' | 'connected' | 'open'>
  log: Log
  /** Decides which of the addresses that a hub names are dialed. By default all are. */
  neighborhood?: { believesHub(url: string): Promise<(address: string) => boolean> } | undefined
  /** Called with the addresses at which a hub has seen this peer's identity. They may belong to another machine. */
  onSelf?: (addresses: string[]) => void
}

export interface HubIndexOptions {
  /** Base URLs, such as `https://hub.example`. */
  hubs: readonly string[]
  kind: 'private' | 'open'
}

/** The status of a hub, for display. */
export interface HubState {
  url: string
  /** Whether the hub was configured or discovered through a connection. */
  from: 'config' | 'connection'
  isWell: boolean
  /** The hub's response time or its problem, as a sentence. */
  sentence: string
}

type Hub = Pick<HubState, 'url' | 'from'>

export class HubIndex {
  readonly #deps: HubIndexDeps
  readonly #kind: HubIndexOptions['kind']
  /** The URLs of the hubs that the user has configured. */
  configured: readonly string[]
  readonly #ports = new Lru<PeerId, number>(routingLimits.hubsRemembered)
  /** For each hub that failed, the time until which it is skipped. */
  readonly #skipUntilMs = new Lru<string, number>(routingLimits.hubsRemembered)
  /** For each hub that is busy, the time until which it has asked not to be queried. */
  readonly #busyUntilMs = new Lru<string, number>(routingLimits.hubsRemembered)

  constructor(deps: HubIndexDeps, { hubs, kind }: HubIndexOptions) {
    this.#deps = deps
    this.configured = hubs
    this.#kind = kind
  }

  /** True if any hub is configured or connected. */
  get isWorthAsking(): boolean {
    return this.configured.length > 0 || this.#connectedHubs().length > 0
  }

  /** Yields providers from all hubs as they arrive. A hub's failure is logged, and never thrown. */
  async *providers(cid: CID, { signal, onPause }: Searching = {}): AsyncGenerator<PeerInfo> {
    const askedUrls = new Set<string>()
    const answers = this.#hubs({ signal }).map((hub) => this.#ask(hub, cid, askedUrls, { signal, onPause }))
    yield* merge(...answers)
  }

  /** Tests every hub by looking up this peer, and returns the status of each. */
  async check({ signal }: Abortable = {}): Promise<HubState[]> {
    const found = await Promise.all(this.#hubs({ signal }))
    const byUrl = new Map<string, Hub>()
    for (const hub of found) if (hub) byUrl.set(hub.url, hub)

    const states = Array.from(byUrl.values(), (hub) => this.#checkHub(hub, { signal }))
    return await Promise.all(states)
  }

  async #checkHub(hub: Hub, { signal }: Abortable): Promise<HubState> {
    const { clock, network } = this.#deps
    const startedMs = clock.monotonicMs()

    try {
      const asking = { signal, timeoutMs: this.#timeoutMsOf(hub) }
      const records = await Array.fromAsync(hubPeers(this.#deps, hub.url, network.self, asking))
      const ownRecords = records.filter(({ peer }) => peer === network.self)
      this.#deps.onSelf?.(ownRecords.flatMap(({ addresses }) => addresses))

      const tookMs = clock.monotonicMs() - startedMs
      const sentence = `the hub ${hub.url} answers in ${formatTime(tookMs)}${this.#clearTextWarning(hub)}`
      return { ...hub, isWell: true, sentence }
    } catch (error) {
      signal?.throwIfAborted()
      return { ...hub, isWell: false, sentence: sentenceOf(error) }
    }
  }

  async *#ask(
    hubPromise: Promise<Hub | undefined>,
    cid: CID,
    askedUrls: Set<string>,
    { signal, onPause }: Searching,
  ): AsyncGenerator<PeerInfo> {
    const { clock } = this.#deps
    const hub = await hubPromise
    if (!hub || askedUrls.has(hub.url)) return
    const isSkipped = (this.#skipUntilMs.get(hub.url) ?? 0) > clock.monotonicMs()
    if (isSkipped) return

    askedUrls.add(hub.url)
    for (let attempts = 0; ; attempts++) {
      // Wait for the end of a short pause. After a longer one, the caller may search again.
      const pauseMs = (this.#busyUntilMs.get(hub.url) ?? Number.NEGATIVE_INFINITY) - clock.monotonicMs()
      if (pauseMs > 0) onPause?.(pauseMs)
      if (pauseMs > routingTimes.hubMs || attempts === routingLimits.hubAttempts) return
      if (pauseMs > 0) await sleep(clock, pauseMs, signal).catch(waitCancelled)
      if (signal?.aborted) return

      const { isBusy } = yield* this.#askOnce(hub, cid, { signal })
      if (!isBusy) return
    }
  }

  async *#askOnce(hub: Hub, cid: CID, { signal }: Abortable): AsyncGenerator<PeerInfo, { isBusy: boolean }> {
    const { neighborhood, clock, log } = this.#deps
    const { url } = hub

    try {
      const believes = await neighborhood?.believesHub(url)
      const asking = { signal, timeoutMs: this.#timeoutMsOf(hub) }
      for await (const { peer, addresses } of hubProviders(this.#deps, url, cid, asking)) {
        yield { peer, addresses: believes ? addresses.filter(believes) : addresses }
      }
    } catch (error) {
      if (signal?.aborted) return { isBusy: false }
      log.debug(sentenceOf(error))

      // A cluster's hub is not waited for, because members also find content without it.
      const pauseMs = error instanceof HubBusy ? error.pauseMs : 0
      if (pauseMs > 0 && this.#kind === 'open') {
        this.#busyUntilMs.set(url, clock.monotonicMs() + pauseMs)
        return { isBusy: true }
      }

      this.#skipUntilMs.set(url, clock.monotonicMs() + Math.max(routingTimes.hubRestMs, pauseMs))
      // Forget the cached ports, because the hub may have restarted on another one.
      for (const { peer } of this.#connectedHubs()) this.#ports.delete(peer)
    }
    return { isBusy: false }
  }

  #timeoutMsOf({ from }: Hub): number {
    const mayBeAnyRouter = this.#kind === 'open' && from === 'config'
    return mayBeAnyRouter ? routingTimes.routerMs : routingTimes.hubMs
  }

  /** One promise per hub, which resolves once its URL is known. Configured hubs come first. */
  #hubs({ signal }: Abortable): Promise<Hub | undefined>[] {
    const configured = this.configured.map(async (url): Promise<Hub> => ({ url, from: 'config' }))
    const discovered = this.#connectedHubs().map(async (connected): Promise<Hub | undefined> => {
      const port = await this.#portOf(connected.peer, { signal })
      const url = port && hubUrl(connected, port, this.#kind)
      return url ? { url, from: 'connection' } : undefined
    })
    return [...configured, ...discovered].slice(0, limits.hubsMax)
  }

  #connectedHubs() {
    return this.#deps.network
      .connected()
      .filter(({ relayed, protocols }) => !relayed && protocols.includes(hubProtocol))
  }

  async #portOf(peer: PeerId, { signal }: Abortable): Promise<number | undefined> {
    const cachedPort = this.#ports.get(peer)
    if (cachedPort !== undefined) return cachedPort

    try {
      const port = await askHubPort(this.#deps, peer, { signal })
      // Do not cache a missing port: a hub that has just started may serve its index in a moment.
      if (port !== undefined) this.#ports.set(peer, port)
      return port
    } catch (error) {
      this.#deps.log.debug(`could not get the HTTP port of the hub ${peer}: ${sentenceOf(error)}`)
      return undefined
    }
  }

  #clearTextWarning({ url, from }: Hub): string {
    if (this.#kind === 'open' || from === 'connection' || url.startsWith('https://')) return ''
    return '; over http:// others on the network can read the queries and the token: use https:// unless you trust the network'
  }
}
