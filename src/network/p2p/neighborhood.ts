// Tells neighbors from strangers in the open network. The private addresses that a stranger names belong to its network
// and not to ours, and hosting companies treat dials to them as a scan.

import { lookup } from 'node:dns/promises'
import { isIP } from 'node:net'
import { isPrivate } from '@libp2p/utils'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import type { Clock } from '../../base/clock.ts'
import { useFallback } from '../../base/failures.ts'
import { Lru } from '../../base/lru.ts'
import { ipOfAddress, isAddress, isLocalAddress, isLoopbackAddress, parseAddress, relayOfAddress } from './addresses.ts'
import { NetError } from './errors.ts'
import { type Interfaces, IpNetworks, machineInterfaces } from './ip.ts'
import { networkLimits, networkTimes } from './limits.ts'

interface NeighborhoodDeps {
  clock: Clock
  interfaces?: Interfaces
  ipsOf?: (name: string) => Promise<string[]>
}

export class Neighborhood {
  readonly #clock: Clock
  readonly #interfaces: Interfaces
  readonly #ipsOf: (name: string) => Promise<string[]>
  /** For each DNS name, whether only strangers have named it. */
  readonly #hearsay = new Lru<string, boolean>(networkLimits.peersKnownMax)
  /** The IP addresses of the DNS names that were dialed. */
  readonly #resolved = new Lru<string, Multiaddr[]>(networkLimits.failedAddressesMax)
  #networks: { own: IpNetworks; untilMs: number } | undefined

  constructor({ clock, interfaces = machineInterfaces, ipsOf = lookUpIps }: NeighborhoodDeps) {
    this.#ipsOf = ipsOf
    this.#clock = clock
    this.#interfaces = interfaces
  }

  /** Whether the address is in the network of one of this machine's interfaces. */
  isOnLink(address: Multiaddr): boolean {
    // Cached only briefly, because a laptop may wake up on a different network.
    const nowMs = this.#clock.monotonicMs()
    if (!this.#networks || this.#networks.untilMs <= nowMs)
      this.#networks = { own: new IpNetworks(this.#interfaces()), untilMs: nowMs + networkTimes.interfacesMs }

    const ip = ipOfAddress(address)
    return ip !== undefined && this.#networks.own.has(ip)
  }

  /** Whether the address is reached without the internet: on a LAN, in a VPN or between containers. */
  isLan(address: Multiaddr): boolean {
    return this.#hostsOf(address).some((host) => isPrivate(host) || this.isOnLink(host))
  }

  /**
   * Whether to dial an address that was named by a peer or hub at `sources`. A stranger may name an address on our own
   * link, because that is how two peers behind one router find each other, and the dial does not leave the link.
   */
  believes(address: Multiaddr, sources: readonly Multiaddr[]): boolean {
    const name = nameOf(address)
    if (name === undefined && !isLocalAddress(address)) return true

    const isNeighbor = sources.some((source) => this.#hostsOf(source).some(isLocalAddress))
    if (name !== undefined) {
      this.#hearsay.set(name, !isNeighbor && this.#hearsay.get(name) !== false)
      return true
    }

    const isItsRelay = sources.some((source) => ipOfAddress(source) === ipOfAddress(address))
    return isNeighbor || isItsRelay || (!isLoopbackAddress(address) && this.isOnLink(address))
  }

  /** Returns `believes` for the hub at a URL. */
  async believesHub(url: string): Promise<(address: string) => boolean> {
    const host = new URL(url).hostname.replace(/^\[|\]$/g, '')
    const sources = isIP(host) ? [addressOfIp(host)] : await this.#resolve(host)
    return (address) => !isAddress(address) || this.believes(parseAddress(address), sources)
  }

  /** Call this before each dial. Throws DIAL_FAILED if a stranger's DNS name stands for a private address. */
  async check(address: Multiaddr): Promise<void> {
    const name = nameOf(address)
    if (name === undefined) return

    // A name that nobody has mentioned comes from the user.
    const isHearsay = this.#hearsay.get(name) ?? false
    this.#hearsay.set(name, isHearsay)

    const hosts = await this.#resolve(name)
    if (isHearsay && !hosts.every((host) => this.believes(host, [])))
      throw new NetError('DIAL_FAILED', `${name}, which a stranger has named, is a private or local address`)
  }

  async #resolve(name: string): Promise<Multiaddr[]> {
    const ips = await this.#ipsOf(name).catch(useFallback)
    const hosts = ips?.map(addressOfIp) ?? []

    this.#resolved.set(name, hosts)
    return hosts
  }

  /** Where the peer at an address is. A relay's address does not tell. */
  #hostsOf(address: Multiaddr): Multiaddr[] {
    if (relayOfAddress(address)) return []

    const name = nameOf(address)
    return name === undefined ? [address] : (this.#resolved.get(name) ?? [])
  }
}

function nameOf(address: Multiaddr): string | undefined {
  const [host] = address.getComponents()
  return host && /^dns[46]?$/.test(host.name) ? host.value : undefined
}

function addressOfIp(ip: string): Multiaddr {
  return multiaddr(`/ip${isIP(ip)}/${ip.replace(/%.*/, '')}`)
}

async function lookUpIps(name: string): Promise<string[]> {
  const found = await lookup(name, { all: true })
  return found.map(({ address }) => address)
}
