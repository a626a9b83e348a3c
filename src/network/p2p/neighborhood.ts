// Decides which addresses may be dialed in the open network. A "neighbor" is a peer that connects from a private or
// local address, and every other peer is a "stranger". To "believe" an address is to accept it for dialing. The private
// addresses that a stranger names belong to its network and not to ours, and hosting companies treat dials to them as a
// scan.

import { isIP, type LookupFunction } from 'node:net'
import { isPrivate } from '@libp2p/utils'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import type { Clock } from '../../base/clock.ts'
import { useFallback } from '../../base/failures.ts'
import { Lru } from '../../base/lru.ts'
import { ipOfAddress, isAddress, isLocalAddress, isLoopbackAddress, parseAddress, relayOfAddress } from './addresses.ts'
import { lookUpIps, lookupWith } from './connections/dns-names.ts'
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
  /** The DNS names that the user or a neighbor has given. Only these may stand for private addresses. */
  readonly #trustedNames = new Lru<string, true>(networkLimits.peersKnownMax)
  /** The IP addresses of the DNS names that were dialed. */
  readonly #resolvedNames = new Lru<string, Multiaddr[]>(networkLimits.failedAddressesMax)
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

  /** Whether to dial an address that was named by a peer or hub at `sources`. */
  believes(address: Multiaddr, sources: readonly Multiaddr[]): boolean {
    const isDnsName = dnsNameOf(address) !== undefined
    if (isDnsName) {
      // A DNS name is always accepted here. `lookup` checks its IP addresses when it is dialed.
      if (this.#isNeighborAt(sources)) this.trust(address)
      return true
    }

    return !isLocalAddress(address) || this.#believesLocal(address, sources)
  }

  #believesLocal(address: Multiaddr, sources: readonly Multiaddr[]): boolean {
    if (this.#isNeighborAt(sources)) return true

    const isAtSourceIp = sources.some((source) => ipOfAddress(source) === ipOfAddress(address))
    if (isAtSourceIp) return true

    // A stranger may name an address on our own link. That is how two peers behind one router find each other, and
    // the dial does not leave the link.
    return !isLoopbackAddress(address) && this.isOnLink(address)
  }

  #isNeighborAt(sources: readonly Multiaddr[]): boolean {
    return sources.some((source) => this.#hostsOf(source).some(isLocalAddress))
  }

  /** Returns `believes` for the hub at a URL. */
  async believesHub(url: string): Promise<(address: string) => boolean> {
    // Remove the brackets around an IPv6 address.
    const host = new URL(url).hostname.replace(/^\[|\]$/g, '')
    const ips = isIP(host) ? [host] : await this.#ipsOf(host).catch(useFallback)
    const sources = ips?.map(addressOfIp) ?? []

    return (address) => !isAddress(address) || this.believes(parseAddress(address), sources)
  }

  /** Call this for an address that the user has given. */
  trust(address: Multiaddr): void {
    const name = dnsNameOf(address)
    if (name !== undefined) this.#trustedNames.set(name, true)
  }

  /** Those of the addresses behind a `/dnsaddr` name that may be dialed. */
  believedBehind(named: Multiaddr, found: Multiaddr[]): Multiaddr[] {
    const isTrusted = this.#trustedNames.get(dnsNameOf(named) ?? '')
    if (!isTrusted) return found.filter((address) => this.believes(address, []))

    for (const address of found) this.trust(address)
    return found
  }

  /** Throws DIAL_FAILED if a stranger's DNS name is an IP address in disguise, for which sockets skip `lookup`. */
  requireRealName(address: Multiaddr): void {
    const name = dnsNameOf(address)
    if (name === undefined || this.#trustedNames.get(name)) return

    const hostInUrl = URL.parse(`ws://${name}`)?.hostname ?? name
    if (name.includes(':') || isIP(hostInUrl))
      throw new NetError('DIAL_FAILED', `${name}, which a stranger has named, is not a DNS name`)
  }

  /** For the sockets of dials, so that the addresses that are checked are the ones that are used. */
  readonly lookup: LookupFunction = lookupWith(async (host) => {
    const name = host.toLowerCase()
    const ips = await this.#ipsOf(name)
    const dialableIps = this.#trustedNames.get(name) ? ips : ips.filter((ip) => this.believes(addressOfIp(ip), []))
    if (dialableIps.length === 0)
      throw new NetError('DIAL_FAILED', `${name}, which a stranger has named, is a private or local address`)

    this.#resolvedNames.set(name, dialableIps.map(addressOfIp))
    return dialableIps
  })

  /** The IP addresses of the peer at an address. Empty for a relayed address, which says nothing about the peer. */
  #hostsOf(address: Multiaddr): Multiaddr[] {
    if (relayOfAddress(address)) return []

    const name = dnsNameOf(address)
    return name === undefined ? [address] : (this.#resolvedNames.get(name) ?? [])
  }
}

function dnsNameOf(address: Multiaddr): string | undefined {
  const [host] = address.getComponents()
  return host?.name.startsWith('dns') ? host.value?.toLowerCase() : undefined
}

function addressOfIp(ip: string): Multiaddr {
  // Remove an IPv6 zone such as `%eth0`.
  return multiaddr(`/ip${isIP(ip)}/${ip.replace(/%.*/, '')}`)
}
