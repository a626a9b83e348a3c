// Tells neighbors from strangers in the open network. The private addresses that a stranger names belong to its network
// and not to ours, and hosting companies treat dials to them as a scan.

import { isIP } from 'node:net'
import { isPrivate } from '@libp2p/utils'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import type { Clock } from '../../base/clock.ts'
import { ipOfAddress, isAddress, isLocalAddress, isLoopbackAddress, parseAddress } from './addresses.ts'
import { type Interfaces, IpNetworks, machineInterfaces } from './ip.ts'
import { networkTimes } from './limits.ts'

export class Neighborhood {
  readonly #clock: Clock
  readonly #interfaces: Interfaces
  #networks: { own: IpNetworks; untilMs: number } | undefined

  constructor({ clock, interfaces = machineInterfaces }: { clock: Clock; interfaces?: Interfaces }) {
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
    return isPrivate(address) || this.isOnLink(address)
  }

  /**
   * Whether to dial an address that was named by a peer or hub at `sources`. A stranger may name an address on our own
   * link, because that is how two peers behind one router find each other, and the dial does not leave the link.
   */
  believes(address: Multiaddr, sources: readonly Multiaddr[]): boolean {
    if (!isLocalAddress(address) || sources.some(isLocalAddress)) return true
    return !isLoopbackAddress(address) && this.isOnLink(address)
  }

  /** Like `believes`, for the hub at a URL. A hub with a DNS name counts as a stranger. */
  believesHub(address: string, url: string): boolean {
    const host = new URL(url).hostname.replace(/^\[|\]$/g, '').replace(/^localhost$/, '::1')
    const sources = isIP(host) ? [multiaddr(`/ip${isIP(host)}/${host}`)] : []
    return !isAddress(address) || this.believes(parseAddress(address), sources)
  }
}
