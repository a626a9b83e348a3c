// Determines who can open this machine's links: only this machine, its local network, or everybody. That depends on the
// gateway's address and on firewalls and routers, so this machine and some members probe each candidate address.
//
// A *place* is a candidate base URL. A probe fetches `PLACE/link/try/QUESTION`, with a random question, and expects an
// answer that only this peer can compute. *Home* means the local network here, not the peer's home directory.

import { base32 } from 'multiformats/bases/base32'
import * as commands from '../../../advice/commands.ts'
import type { LinkInfo } from '../../../api/links.ts'
import { type Abortable, withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { type HttpGet, httpGet } from '../../../base/outgoing.ts'
import type { Random } from '../../../base/random.ts'
import { advise } from '../../../base/suggestions.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Calls, Connected } from '../../../core/ports.ts'
import { isLocalIp, machineInterfaces } from '../../../network/p2p/ip.ts'
import { requireSeparateOrigins } from '../../home/config-web.ts'
import { NodeError } from '../../home/errors.ts'
import { answerTo, questions as probeRequests, answers as probeResponses, respondsWith } from '../../node/link-tries.ts'
import type { OnlineLifecycle } from '../../node/online-lifecycle.ts'
import { HomeListener } from './home-listener.ts'
import { linkLimits, linkTimes } from './limits.ts'
import { type Place, type ProbeResult, placesOf, type Surroundings, verdictOf } from './places.ts'

/** The base URL of links, and who can open them. */
export interface Base extends Pick<LinkInfo, 'opens' | 'note'> {
  /** `http://192.168.1.7:8101` */
  url: string
}

/** Access to the other members while this peer is online. */
export interface Others {
  calls: Pick<Calls, 'call'>
  /** Connected members, with their remote addresses. */
  connected: Pick<Connected, 'peer' | 'remote' | 'relayed'>[]
  /** Multiaddrs at which others reach this machine. */
  addresses: string[]
  nameOf(peer: PeerId): string
}

export interface LinkReachabilityDeps {
  /** The base URL of links if the gateway is behind a reverse proxy; otherwise empty. */
  publicUrl: () => string
  /** Undefined while this peer is offline. */
  others: () => Others | undefined
  /** IP addresses of this machine. */
  own: () => string[]
  fetch: HttpGet
  clock: Clock
  random: Random
}

const ipIn = (multiaddr: string) => /^\/ip[46]\/([^/]+)/.exec(multiaddr)?.[1]

export class LinkReachability {
  /** The extra listener that serves links to the local network, if the setting `links.home` asks for one. */
  readonly home = new HomeListener()
  readonly #deps: LinkReachabilityDeps
  /** A secret from which the answers to probes are derived, so that no other server can give them. */
  readonly #key: Uint8Array
  #gateway: string | undefined
  #cachedProbe: { base: Promise<Base>; publicUrl: string; home: string | undefined; untilMs: number } | undefined

  constructor(deps: LinkReachabilityDeps) {
    this.#deps = deps
    this.#key = deps.random.bytes(32)
  }

  get hasGateway(): boolean {
    return this.#gateway !== undefined
  }

  /** Records the address at which the gateway listens. */
  servedAt(address: string): void {
    this.#gateway = address
    this.#cachedProbe = undefined
  }

  /** The gateway's response to a probe, which shows that the probed address leads to this peer. */
  answer(question: string): string {
    return answerTo(question, this.#key)
  }

  /** Probes the addresses, and caches the result for `linkTimes.triedMs`. Throws API_FAILED without a gateway. */
  async base({ signal }: Abortable = {}): Promise<Base> {
    signal?.throwIfAborted()

    const { clock } = this.#deps
    const publicUrl = this.#deps.publicUrl()
    const gateway = this.#gateway
    if (gateway === undefined)
      throw new NodeError(
        'API_FAILED',
        advise`no gateway runs on this machine, so nobody could open a link; run '${commands.configGateway('HOST:PORT')}' and restart the peer`,
      )

    const nowMs = clock.monotonicMs()
    const cached = this.#cachedProbe
    const home = this.home.address
    const isCached = cached?.publicUrl === publicUrl && cached.home === home && cached.untilMs > nowMs
    if (isCached) return await cached.base

    // The probe ignores the signal: it takes only seconds, and other callers may share its result.
    const base = this.#probe({ gateway, publicUrl, home })
    this.#cachedProbe = { base, publicUrl, home, untilMs: nowMs + linkTimes.triedMs }
    return await base
  }

  async #probe(served: Omit<Surroundings, 'own' | 'told'>): Promise<Base> {
    const { own, others: currentOthers, random } = this.#deps
    const others = currentOthers()
    const externalIps = directIpsIn(others?.addresses ?? [])
    const places = placesOf({ ...served, own: own(), told: externalIps }).slice(0, limits.linkPlacesMax)

    const question = base32.baseEncode(random.bytes(16))
    const urls = places.map(({ url }) => `${url}/link/try/${question}`)
    const answer = this.answer(question)

    // This machine probes every place, and so does each chosen member.
    const isLocalOnly = places.every((place) => place.for === 'machine')
    const members = isLocalOnly ? [] : chooseProbers(others?.connected ?? [])

    const ownProbes = places.map((place, index) => this.#probeFromHere(place, urls[index]!, answer))
    const membersProbes = members.map((member) => this.#ask(others!, member, places, { urls, answer }))
    const results = await Promise.all([...ownProbes, ...membersProbes])

    return verdictOf(places, results.flat(), { isHomeOpen: served.home !== undefined })
  }

  async #probeFromHere(place: Place, url: string, answer: string): Promise<ProbeResult> {
    const opened = await respondsWith(this.#deps, url, answer)
    return { place, by: undefined, isOutside: false, opened }
  }

  /** Asks a member to probe the URLs. Returns no results if it does not answer. */
  async #ask(
    { calls, nameOf }: Others,
    { peer, remote, relayed }: Others['connected'][number],
    places: Place[],
    request: { urls: string[]; answer: string },
  ): Promise<ProbeResult[]> {
    const ask = (signal: AbortSignal) => calls.call(peer, probeRequests.encode(request), { signal })
    try {
      const response = await withDeadline(this.#deps.clock, linkTimes.linkAskMs, 'asking a member', ask)
      const openedFlags = probeResponses.decode(response)

      // A member counts as outside only if a direct connection from a public IP address proves it.
      const remoteIp = ipIn(remote)
      const isOutside = !relayed && remoteIp !== undefined && !isLocalIp(remoteIp)
      const results = places.map((place, at) => ({
        place,
        by: nameOf(peer),
        isOutside,
        opened: openedFlags[at] === true,
      }))

      // Ignore failed probes of a local network address by a member that is outside or relayed. From another network
      // that address is unreachable anyway, so the failure says nothing about firewalls.
      const isElsewhere = isOutside || relayed
      const isMeaningful = ({ place, opened }: ProbeResult): boolean => opened || place.for !== 'home'
      return isElsewhere ? results.filter(isMeaningful) : results
    } catch {
      return []
    }
  }
}

/** Creates the `LinkReachability` of a peer, and subscribes it to the settings for links. */
export function linkReachabilityOf(
  { clock, random }: Pick<LinkReachabilityDeps, 'clock' | 'random'>,
  peer: Pick<OnlineLifecycle, 'online' | 'config' | 'onSetting'>,
): LinkReachability {
  const others = () => {
    const { online } = peer
    if (!online) return undefined

    const { network } = online.host
    const { members } = online.components
    return {
      calls: online.linkTries,
      connected: network.connected().filter(({ peer }) => members.proven(peer)),
      addresses: network.addresses(),
      nameOf: (peer: PeerId) => online.machines.names.get(peer) ?? peer,
    }
  }

  const own = () => machineInterfaces().map((network) => network.replace(/\/\d+$/, ''))
  const publicUrl = () => peer.config['links.url']
  const reachability = new LinkReachability({ publicUrl, others, own, fetch: httpGet, clock, random })

  peer.onSetting('links.home', (config) => reachability.home.apply(config['links.home']))
  peer.onSetting('links.url', requireSeparateOrigins)
  peer.onSetting('page.origins', requireSeparateOrigins)
  return reachability
}

/** The IP addresses in those multiaddrs that do not lead through a relay. */
function directIpsIn(multiaddrs: readonly string[]): string[] {
  const ips: string[] = []
  for (const multiaddr of multiaddrs) {
    const ip = ipIn(multiaddr)
    if (ip !== undefined && !multiaddr.includes('/p2p-circuit')) ips.push(ip)
  }
  return ips
}

/** Chooses the members that probe: some in the local network and some outside it. */
function chooseProbers(connected: Others['connected']): Others['connected'] {
  const isNear = ({ remote, relayed }: Others['connected'][number]) => !relayed && isLocalIp(ipIn(remote) ?? '')
  const perSideMax = linkLimits.askedMax / 2
  const near = connected.filter(isNear)
  const far = connected.filter((member) => !isNear(member))

  return [...near.slice(0, perSideMax), ...far.slice(0, perSideMax)]
}
