// Who can open the links of this machine: itself alone, the network that it is in, or everybody. That depends on where the gateway listens
// and on what stands between it and the others, so it is tried: here, and by members, which are asked to open an address.
import { base32 } from 'multiformats/bases/base32'
import type { LinkInfo } from '../../api/links.ts'
import { type Abortable, withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Calls, Connected } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { requireSeparateOrigins } from '../home/config-web.ts'
import { NodeError } from '../home/errors.ts'
import { isLocalIp, machineInterfaces } from '../../network/p2p/ip.ts'
import type { Belonging } from '../node/online-lifecycle.ts'
import { answers, answerTo, opens, questions } from '../node/link-tries.ts'
import { fetchLate } from '../node/online.ts'
import { HomeListener } from './home-listener.ts'
import { type Place, placesOf, type Surroundings, type Try, verdictOf } from './places.ts'

/** What links begin with, and who can open them. */
export interface Base extends Pick<LinkInfo, 'opens' | 'note'> {
  /** `http://192.168.1.7:8101` */
  url: string
}

/** What is known of others while this peer is online. */
export interface Others {
  calls: Pick<Calls, 'call'>
  /** Connected members, with the addresses that they come from. */
  connected: Pick<Connected, 'peer' | 'remote' | 'relayed'>[]
  /** Multiaddrs at which others reach this machine. */
  addresses: string[]
  nameOf(peer: PeerId): string
}

export interface OpeningDeps {
  /** What links begin with where a web server stands before the gateway; else empty. */
  publicUrl: () => string
  /** Undefined while this peer is offline. */
  others: () => Others | undefined
  /** IP addresses of this machine. */
  own: () => string[]
  fetch: typeof fetch
  clock: Clock
  random: Random
}

const ipIn = (multiaddr: string) => /^\/ip[46]\/([^/]+)/.exec(multiaddr)?.[1]

export class Opening {
  readonly home = new HomeListener()
  readonly #deps: OpeningDeps
  readonly #key: Uint8Array
  #gateway: string | undefined
  #last: { base: Promise<Base>; publicUrl: string; home: string | undefined; untilMs: number } | undefined

  constructor(deps: OpeningDeps) {
    this.#deps = deps
    this.#key = deps.random.bytes(32)
  }

  /** The gateway listens at this address. */
  servedAt(address: string): void {
    this.#gateway = address
    this.#last = undefined
  }

  /** What the gateway answers to whoever tries an address. */
  answer(question: string): string {
    return answerTo(question, this.#key)
  }

  /** Believed for a while, once tried. Throws API_FAILED without a gateway. */
  async base({ signal }: Abortable = {}): Promise<Base> {
    signal?.throwIfAborted()
    const { clock } = this.#deps
    const publicUrl = this.#deps.publicUrl()
    const gateway = this.#gateway
    if (gateway === undefined)
      throw new NodeError(
        'API_FAILED',
        "no gateway runs on this machine, so nobody could open a link; 'potluck config gateway HOST:PORT' and a new start give it one",
      )
    const nowMs = clock.monotonicMs()
    const [last, home] = [this.#last, this.home.address]
    if (last?.publicUrl === publicUrl && last.home === home && last.untilMs > nowMs) return await last.base
    // It ends in seconds, and others may wait for the same.
    const base = this.#try({ gateway, publicUrl, home })
    this.#last = { base, publicUrl, home, untilMs: nowMs + times.linkTriedMs }
    return await base
  }

  async #try(served: Omit<Surroundings, 'own' | 'told'>): Promise<Base> {
    const { own, others: look, random } = this.#deps
    const others = look()
    const told =
      others?.addresses.flatMap((address) => (/\/p2p-circuit/.test(address) ? [] : (ipIn(address) ?? []))) ?? []
    const places = placesOf({ ...served, own: own(), told }).slice(0, limits.linkPlacesMax)
    const question = base32.baseEncode(random.bytes(16))
    const urls = places.map(({ url }) => `${url}/link/try/${question}`)
    const members = places.every((place) => place.for === 'machine') ? [] : chosen(others?.connected ?? [])
    const tries = await Promise.all([
      ...places.map(async (place, at) => {
        const opened = await opens(this.#deps, urls[at]!, this.answer(question))
        return [{ place, by: undefined, isOutside: false, opened }]
      }),
      ...members.map((member) => this.#ask(others!, member, places, { urls, answer: this.answer(question) })),
    ])
    return verdictOf(places, tries.flat(), { isHomeOpen: served.home !== undefined })
  }

  /** One that does not answer, or is of an older release, says nothing. */
  async #ask(
    { calls, nameOf }: Others,
    { peer, remote, relayed }: Others['connected'][number],
    places: Place[],
    question: { urls: string[]; answer: string },
  ): Promise<Try[]> {
    const ask = (signal: AbortSignal) => calls.call(peer, questions.encode(question), { signal })
    try {
      const given = answers.decode(await withDeadline(this.#deps.clock, times.linkAskMs, 'asking a member', ask))
      const isOutside = !relayed && !isLocalIp(ipIn(remote) ?? '127.0.0.1')
      const tries = places.map((place, at) => ({ place, by: nameOf(peer), isOutside, opened: given[at] === true }))
      // A member in another network cannot reach a home address, whatever the firewall does.
      return tries.filter(({ place, opened }) => opened || place.for !== 'home' || !(isOutside || relayed))
    } catch {
      return []
    }
  }
}

/** How a peer of this machine finds out who can open its links. */
export function openingOf(
  { clock, random }: Pick<OpeningDeps, 'clock' | 'random'>,
  peer: Pick<Belonging, 'online' | 'config' | 'onSetting'>,
): Opening {
  const others = () => {
    const now = peer.online
    if (!now) return undefined
    const { network } = now.host
    const { members } = now.components
    return {
      calls: now.linkTries,
      connected: network.connected().filter(({ peer }) => members.proven(peer)),
      addresses: network.addresses(),
      nameOf: (peer: PeerId) => now.machines.names.get(peer) ?? peer,
    }
  }
  const own = () => machineInterfaces().map((network) => network.replace(/\/\d+$/, ''))
  const publicUrl = () => peer.config['links.url']
  const opening = new Opening({ publicUrl, others, own, fetch: fetchLate, clock, random })
  peer.onSetting('links.home', (config) => opening.home.apply(config['links.home']))
  peer.onSetting('links.url', requireSeparateOrigins)
  peer.onSetting('page.origins', requireSeparateOrigins)
  return opening
}

/** Some that are near and some that are not. */
function chosen(connected: Others['connected']): Others['connected'] {
  const isNear = ({ remote, relayed }: Others['connected'][number]) => !relayed && isLocalIp(ipIn(remote) ?? '')
  const most = limits.linkAskedMax / 2
  return [connected.filter(isNear), connected.filter((one) => !isNear(one))].flatMap((some) => some.slice(0, most))
}
