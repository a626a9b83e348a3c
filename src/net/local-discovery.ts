// Finds peers on the local network by multicast DNS, over IPv4 and IPv6, in the format of libp2p's specification. The service names
// and the addresses are read at each use, so a new cluster secret or a new address needs no restart.
import { networkInterfaces } from 'node:os'
import makeSocket, { type MulticastDNS, type Options, type QueryPacket, type ResponsePacket } from 'multicast-dns'
import type { Log } from '../base/log.ts'
import { platform } from '../base/platform.ts'
import type { Random } from '../base/random.ts'
import type { StepResult, Worker } from '../base/worker.ts'
import { withoutPeerId } from '../core/address.ts'
import { limits } from '../core/limits.ts'
import type { PeerId, PeerInfo } from '../core/peer.ts'
import { times } from '../core/times.ts'
import { isAddress, parseAddress, peerOfAddress } from './addresses.ts'

export interface LocalDiscoveryDeps {
  /** The service names to ask for and to answer. */
  services(): string[]
  /** Where this peer listens, with `/p2p/` tail. */
  addresses(): string[]
  /** Called for every answer, also of a peer that has this one's identity. */
  onFound(info: PeerInfo): void
  random: Random
  log: Log
}

type Answers = NonNullable<ResponsePacket['answers']>

const addressKey = 'dnsaddr='
const textBytesMax = 255
const ttl = 120

/** One for each valid secret, so that a member which has missed a rotation still finds the others. */
export function servicesOf(keyIds: readonly string[] | undefined): string[] {
  return keyIds?.map((keyId) => `_potluck-${keyId}._udp.local`) ?? ['_p2p._udp.local']
}

export function answersFor(service: string, instance: string, addresses: readonly string[]): Answers {
  const name = `${instance}.${service}`
  const texts = addresses.map((address) => addressKey + address).filter(({ length }) => length <= textBytesMax)
  return [
    { name: service, type: 'PTR', ttl, data: name },
    ...texts.map((data) => ({ name, type: 'TXT', ttl, data }) as const),
  ]
}

/** The peers that a response names for these services, except the instance `own`. */
export function peersIn(records: Answers, services: readonly string[], own: string): PeerInfo[] {
  const isWanted = ({ name, type }: Answers[number]): boolean => type === 'PTR' && services.includes(name)
  if (!records.some(isWanted) || records.some(({ name }) => name.startsWith(`${own}.`))) return []
  const addresses = records
    .flatMap((record) => (record.type === 'TXT' ? [record.data].flat().map(String) : []))
    .flatMap((text) => (text.startsWith(addressKey) ? [text.slice(addressKey.length)] : []))
    .slice(0, limits.addressesPerPeerMax)
    .filter(isAddress)
  const byPeer = Map.groupBy(addresses, (address): PeerId | undefined => peerOfAddress(parseAddress(address)))
  return [...byPeer].flatMap(([peer, some]) => (peer ? [{ peer, addresses: some.map(withoutPeerId) }] : []))
}

/** One socket for IPv4, and one for each interface that has only IPv6. */
function socketOptions(): Map<string, Options> {
  const wanted = new Map<string, Options>([['IPv4', {}]])
  for (const [name, entries = []] of Object.entries(networkInterfaces())) {
    const [first] = entries
    if (first?.internal !== false || entries.some(({ family }) => family === 'IPv4')) continue
    // Windows names a scope by its number.
    const scope = platform.name === 'win32' ? entries.find(({ scopeid }) => scopeid)?.scopeid : name
    wanted.set(`IPv6 ${name}`, { type: 'udp6', ip: 'ff02::fb', bind: '::', interface: `::%${scope}` })
  }
  return wanted
}

export class LocalDiscovery implements Worker, Disposable {
  readonly name = 'looking for peers on the local network'
  readonly #deps: LocalDiscoveryDeps
  readonly #instance: string
  readonly #sockets = new Map<string, MulticastDNS>()

  constructor(deps: LocalDiscoveryDeps) {
    this.#deps = deps
    this.#instance = Buffer.from(deps.random.bytes(16)).toString('hex')
  }

  status(): string {
    return `asks over ${[...this.#sockets.keys()].join(', ')}`
  }

  async step(): Promise<StepResult> {
    const wanted = socketOptions()
    for (const [key, socket] of this.#sockets) if (!wanted.has(key)) this.#close(key, socket)
    for (const [key, options] of wanted) if (!this.#sockets.has(key)) this.#open(key, options)
    // Earlier releases read only the first question of a query.
    for (const socket of this.#sockets.values())
      for (const name of this.#deps.services()) socket.query({ questions: [{ name, type: 'PTR' }] })
    return { next: 'later', delayMs: times.mdnsEveryMs, idleMs: times.idleDiscoveryMs }
  }

  [Symbol.dispose](): void {
    for (const [key, socket] of this.#sockets) this.#close(key, socket)
  }

  #open(key: string, options: Options): void {
    const { log, services, onFound } = this.#deps
    const socket = makeSocket(options)
    this.#sockets.set(key, socket)
    socket.on('query', (query) => this.#answer(socket, query))
    socket.on('response', ({ answers = [], additionals = [] }) => {
      for (const info of peersIn([...answers, ...additionals], services(), this.#instance)) onFound(info)
    })
    socket.on('error', ({ message }) => {
      log.debug(`multicast DNS over ${key} failed: ${message}`)
      this.#close(key, socket)
    })
  }

  #close(key: string, socket: MulticastDNS): void {
    if (this.#sockets.get(key) === socket) this.#sockets.delete(key)
    socket.destroy()
  }

  #answer(socket: MulticastDNS, { questions = [] }: QueryPacket): void {
    const asked = this.#deps.services().filter((service) => questions.some(({ name }) => name === service))
    const addresses = asked.length > 0 ? this.#deps.addresses() : []
    if (addresses.length > 0)
      for (const service of asked) socket.respond(answersFor(service, this.#instance, addresses))
  }
}
