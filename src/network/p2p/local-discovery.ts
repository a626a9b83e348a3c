// Finds peers on the local network by multicast DNS, over IPv4 and IPv6, in the format of libp2p's specification. The
// service names and the addresses are read at each use, so a new cluster secret or a new address needs no restart.
import { networkInterfaces } from 'node:os'
import makeSocket, { type MulticastDNS, type QueryPacket, type ResponsePacket } from 'multicast-dns'
import { isBridgePort } from '../../base/bridge-port.ts'
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import { platform } from '../../base/platform.ts'
import type { Random } from '../../base/random.ts'
import type { StepResult, Worker } from '../../base/worker.ts'
import { withoutPeerId } from '../../core/address.ts'
import { sha256Text } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import { times } from '../../core/times.ts'
import { isAddress, parseAddress, peerOfAddress } from './addresses.ts'
import { networkTimes } from './limits.ts'
import { type LocalLink, localLinks } from './local-links.ts'

export interface LocalDiscoveryDeps {
  /** The service names to ask for and to answer. */
  services(): string[]
  /** Further names that are only answered. */
  answeredServices?: readonly string[]
  /** Where this peer listens, with `/p2p/` tail. */
  addresses(): string[]
  /** Called for each peer that an answer names, even if it has this peer's identity. */
  onFound(info: PeerInfo): void
  clock: Clock
  random: Random
  log: Log
}

type Answers = NonNullable<ResponsePacket['answers']>

const addressKey = 'dnsaddr='
const textBytesMax = 255
const ttl = 120
/** The minimum interval between answers on one link (RFC 6762, section 6). */
const answerEveryMs = 1_000

/** The mDNS service names: one per valid secret, so that a member that has missed a rotation still finds the others. */
export function servicesOf(keyIds: readonly string[] | undefined): string[] {
  return keyIds?.map((keyId) => `_potluck-${keyId}._udp.local`) ?? ['_p2p._udp.local']
}

/** The name under which one peer answers those who know its ID, such as the guests with its tickets. */
export function serviceOfPeer(peer: PeerId): string {
  return `_potluck-peer-${sha256Text(peer, 'hex').slice(0, 16)}._udp.local`
}

export function answersFor(service: string, instance: string, addresses: readonly string[]): Answers {
  const name = `${instance}.${service}`
  const texts = addresses.map((address) => addressKey + address).filter(({ length }) => length <= textBytesMax)
  return [
    { name: service, type: 'PTR', ttl, data: name },
    ...texts.map((data) => ({ name, type: 'TXT', ttl, data }) as const),
  ]
}

/** The peers that a response names for these services. Empty if the response is this peer's own. */
export function peersIn(records: Answers, services: readonly string[], ownInstance: string): PeerInfo[] {
  const isWanted = ({ name, type }: Answers[number]): boolean => type === 'PTR' && services.includes(name)
  const isOwn = ({ name }: Answers[number]): boolean => name.startsWith(`${ownInstance}.`)
  if (!records.some(isWanted) || records.some(isOwn)) return []

  const addresses = addressesIn(records).slice(0, limits.addressesPerPeerMax).filter(isAddress)
  const byPeer = Map.groupBy(addresses, (address): PeerId | undefined => peerOfAddress(parseAddress(address)))

  const peers: PeerInfo[] = []
  for (const [peer, ofPeer] of byPeer) {
    if (peer) peers.push({ peer, addresses: ofPeer.map(withoutPeerId) })
  }
  return peers
}

/** The addresses in the TXT records, unchecked. */
function addressesIn(records: Answers): string[] {
  const addresses: string[] = []
  for (const record of records) {
    if (record.type !== 'TXT') continue

    const texts = [record.data].flat().map(String)
    for (const text of texts) {
      if (text.startsWith(addressKey)) addresses.push(text.slice(addressKey.length))
    }
  }
  return addresses
}

interface Link extends LocalLink {
  socket: MulticastDNS
  /** The services that wait for an answer. */
  asked: Set<string>
  /** Set during the `answerEveryMs` pause after an answer. */
  cancelRest?: (() => void) | undefined
  failure?: string | undefined
}

/**
 * Queries and answers on each network interface (`Link`). The system passes multicast packets to every socket on the
 * wildcard address, so for IPv4 one socket listens and the interfaces' sockets only send.
 */
export class LocalDiscovery implements Worker, Disposable {
  readonly name = 'looking for peers on the local network'
  readonly #deps: LocalDiscoveryDeps
  /** A random name by which this process recognizes its own packets. */
  readonly #instance: string
  readonly #links = new Map<string, Link>()
  #listener: MulticastDNS | undefined

  constructor(deps: LocalDiscoveryDeps) {
    this.#deps = deps
    this.#instance = Buffer.from(deps.random.bytes(16)).toString('hex')
  }

  status(): string {
    const links = Array.from(this.#links.values(), ({ key, failure }) =>
      failure ? `${key}, which fails: ${failure}` : key,
    )
    return links.length > 0 ? `searching on ${links.join('; ')}` : 'no local network is available'
  }

  async step(): Promise<StepResult> {
    this.#listener ??= this.#listen()
    this.#followInterfaces()

    for (const link of this.#links.values()) this.#query(link)
    return { next: 'later', delayMs: networkTimes.mdnsEveryMs, idleMs: times.idleDiscoveryMs }
  }

  [Symbol.dispose](): void {
    this.#listener?.destroy()
    for (const link of this.#links.values()) this.#close(link)
  }

  // The query includes this peer's own record as a known answer, which keeps it from answering itself.
  #query(link: Link): void {
    for (const name of this.#deps.services()) {
      const query = { questions: [{ name, type: 'PTR' as const }], answers: answersFor(name, this.#instance, []) }
      link.socket.query(query, (error) => {
        link.failure = error?.message
      })
    }
  }

  #listen(): MulticastDNS {
    const socket = makeSocket()

    socket.on('response', (response) => this.#onResponse(response))
    socket.on('query', (query, { address }) => this.#onIpv4Query(query, address))
    socket.on('error', ({ message }) => {
      this.#deps.log.debug(`multicast DNS cannot listen: ${message}`)
      if (this.#listener === socket) this.#listener = undefined
      socket.destroy()
    })

    return socket
  }

  #onIpv4Query(query: QueryPacket, sender: string): void {
    const askedServices = this.#servicesAskedIn(query)
    if (askedServices.length === 0) return

    const isOnKnownLink = this.#links.values().some((link) => link.hasSender(sender))
    if (!isOnKnownLink) this.#followInterfaces()

    // Answer on the links that the sender is on. If there are none, answer on all IPv4 links: an mDNS reflector, or a
    // second subnet on one cable, brings queries from unknown networks.
    const ipv4Links = [...this.#links.values()].filter(({ family }) => family === 'IPv4')
    const senderLinks = ipv4Links.filter((link) => link.hasSender(sender))
    const answering = senderLinks.length > 0 ? senderLinks : ipv4Links
    for (const link of answering) this.#answer(link, askedServices)
  }

  /** Opens and closes sockets to match the current interfaces. A link that has failed is opened again. */
  #followInterfaces(): void {
    const wantedLinks = localLinks(networkInterfaces(), { name: platform.name, isBridgePort })

    for (const link of this.#links.values()) {
      const isWanted = wantedLinks.some(({ key }) => key === link.key)
      if (link.failure || !isWanted) this.#close(link)
    }

    for (const link of wantedLinks) {
      if (!this.#links.has(link.key)) this.#open(link)
    }
  }

  #open(local: LocalLink): void {
    const link: Link = { ...local, socket: makeSocket(local.options), asked: new Set() }
    const { key, socket, hasSender } = link
    this.#links.set(key, link)

    socket.on('error', ({ message }) => {
      link.failure = message
    })

    if (link.family === 'IPv4') return
    socket.on('query', (query, { address }) => {
      if (hasSender(address)) this.#answer(link, this.#servicesAskedIn(query))
    })
    socket.on('response', (response, { address }) => {
      if (hasSender(address)) this.#onResponse(response)
    })
  }

  #close({ key, socket, cancelRest }: Link): void {
    this.#links.delete(key)
    cancelRest?.()
    socket.destroy()
  }

  #onResponse({ answers = [], additionals = [] }: ResponsePacket): void {
    const { services, onFound } = this.#deps
    for (const info of peersIn([...answers, ...additionals], services(), this.#instance)) onFound(info)
  }

  #servicesAskedIn({ questions = [], answers = [] }: QueryPacket): string[] {
    const isOwnQuery = answers.some((known) => known.type === 'PTR' && known.data.startsWith(`${this.#instance}.`))
    if (isOwnQuery) return []

    const services = [...this.#deps.services(), ...(this.#deps.answeredServices ?? [])]
    return services.filter((service) => questions.some(({ name }) => name === service))
  }

  /** Answers at once, or at the end of the current pause. Queries during a pause are collected in `link.asked`. */
  #answer(link: Link, services: readonly string[]): void {
    for (const service of services) link.asked.add(service)
    if (link.cancelRest || link.asked.size === 0) return

    const addresses = this.#deps.addresses()
    if (addresses.length > 0) {
      for (const service of link.asked) link.socket.respond(answersFor(service, this.#instance, addresses))
    }
    link.asked.clear()

    link.cancelRest = this.#deps.clock.timer(answerEveryMs, () => {
      link.cancelRest = undefined
      this.#answer(link, [])
    })
  }
}
