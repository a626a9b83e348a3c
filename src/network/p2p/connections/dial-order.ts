// The order in which a peer's addresses are dialed, one after the other: direct before relayed, and unlikely ones last,
// since each attempt may cost seconds. A private address comes first if this machine is in that network, and after the
// relays if not. Addresses that failed recently come last for a while, longer each time; none is left out.
import type { Multiaddr } from '@multiformats/multiaddr'
import { backOffMs } from '../../../base/backoff.ts'
import type { Clock } from '../../../base/clock.ts'
import { Lru } from '../../../base/lru.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import { isRendezvous } from '../../../core/rendezvous.ts'
import { times } from '../../../core/times.ts'
import { ipOfAddress, isLoopbackAddress, relayOfAddress } from '../addresses.ts'
import { type Interfaces, IpNetworks, isLocalIp, machineInterfaces } from '../ip.ts'

export interface DialOrderDeps {
  clock: Clock
  interfaces?: Interfaces
  /** Whether there is a connection to a peer: a relay that is at hand is the quicker one. */
  isConnected: (peer: PeerId) => boolean
}

export class DialOrder {
  readonly #clock: Clock
  readonly #interfaces: Interfaces
  readonly #isConnected: (peer: PeerId) => boolean
  readonly #failed = new Lru<string, { failures: number; untilMs: number }>(limits.failedAddressesMax)
  #networks: { own: IpNetworks; untilMs: number } | undefined

  constructor(deps: DialOrderDeps) {
    this.#clock = deps.clock
    this.#interfaces = deps.interfaces ?? machineInterfaces
    this.#isConnected = deps.isConnected
  }

  compare(a: Multiaddr, b: Multiaddr): number {
    return this.rank(a) - this.rank(b)
  }

  /** Lower is tried earlier. */
  rank(address: Multiaddr): number {
    const relay = relayOfAddress(address)
    const isConnected = relay !== undefined && this.#isConnected(relay)
    const text = address.toString()
    // It has a backoff of its own. Behind the failed addresses of another home, its turn might never come.
    if (isRendezvous(text)) return 2.5
    if (this.#hasFailed(text)) return 6
    // A relay that did not answer does not answer for others either.
    if (relay !== undefined && !isConnected && this.#hasFailed(text.split('/p2p-circuit')[0]!)) return 6
    if (relay !== undefined) return isConnected ? 3 : 4
    const ip = ipOfAddress(address)
    if (ip === undefined || !isLocalIp(ip)) return ip?.includes(':') ? 1.5 : 1
    if (isLoopbackAddress(address)) return 2
    return this.#ownNetworks().has(ip) ? 0 : 5
  }

  #hasFailed(address: string): boolean {
    return (this.#failed.get(address)?.untilMs ?? 0) > this.#clock.monotonicMs()
  }

  failed(address: Multiaddr): void {
    const key = address.toString()
    const failures = (this.#failed.get(key)?.failures ?? 0) + 1
    const waitMs = backOffMs(failures, { firstMs: times.failedAddressFirstMs, mostMs: times.failedAddressMostMs })
    this.#failed.set(key, { failures, untilMs: this.#clock.monotonicMs() + waitMs })
  }

  worked(address: Multiaddr): void {
    this.#failed.delete(address.toString())
  }

  // A machine changes its networks when it wakes somewhere else.
  #ownNetworks(): IpNetworks {
    const nowMs = this.#clock.monotonicMs()
    if (!this.#networks || this.#networks.untilMs <= nowMs)
      this.#networks = { own: new IpNetworks(this.#interfaces()), untilMs: nowMs + times.interfacesMs }
    return this.#networks.own
  }
}
