// The order in which a peer's addresses are dialed. They are tried one after the other, and each attempt may cost
// seconds, so unlikely ones come last:
// - Direct addresses come before relayed ones.
// - A private address comes first if this machine is in that network, and after the relays if it is not.
// - An address that has failed comes last for a while, and for longer after each failure. A dial times out after a few
//   dead addresses, so the failed ones take turns: the least recently tried comes first.

import type { Multiaddr } from '@multiformats/multiaddr'
import { backOffMs } from '../../../base/backoff.ts'
import type { Clock } from '../../../base/clock.ts'
import { Lru } from '../../../base/lru.ts'
import type { PeerId } from '../../../core/peer.ts'
import { isRendezvous } from '../../../core/rendezvous.ts'
import { ipOfAddress, isLoopbackAddress, peerOfAddress, relayOfAddress } from '../addresses.ts'
import { type Interfaces, isLocalIp } from '../ip.ts'
import { networkLimits, networkTimes } from '../limits.ts'
import { Neighborhood } from '../neighborhood.ts'
import { isWebSocket } from '../websocket/address.ts'

export interface DialOrderDeps {
  clock: Clock
  interfaces?: Interfaces
  /** Used to prefer relays that are already connected, since dialing through them is faster. */
  isConnected: (peer: PeerId) => boolean
}

/** Lower is tried earlier. */
const ranks = {
  onLink: 0,
  publicIpv4OrName: 1,
  publicIpv6: 1.5,
  loopback: 2,
  rendezvous: 2.5,
  connectedRelay: 3,
  otherRelay: 4,
  privateElsewhere: 5,
  failed: 6,
}

export class DialOrder {
  readonly #clock: Clock
  readonly #neighborhood: Neighborhood
  readonly #isConnected: (peer: PeerId) => boolean
  readonly #failed = new Lru<string, { failures: number; untilMs: number; atMs: number }>(
    networkLimits.failedAddressesMax,
  )
  readonly #lastWorked = new Lru<PeerId | undefined, string>(networkLimits.failedAddressesMax)

  constructor(deps: DialOrderDeps) {
    this.#clock = deps.clock
    this.#neighborhood = new Neighborhood(deps)
    this.#isConnected = deps.isConnected
  }

  compare(a: Multiaddr, b: Multiaddr): number {
    const byRank = this.rank(a) - this.rank(b)
    if (byRank !== 0) return byRank

    const byTurn = this.#turnOf(a) - this.#turnOf(b)
    if (byTurn !== 0) return byTurn

    // Among otherwise equal addresses, WebSocket comes last.
    return Number(isWebSocket(a)) - Number(isWebSocket(b))
  }

  /** Tie-breaker: addresses that never failed or that worked last come first, then the oldest failure. */
  #turnOf(address: Multiaddr): number {
    const text = address.toString()
    const hasWorkedLast = this.#lastWorked.peek(peerOfAddress(address)) === text
    if (hasWorkedLast) return -1

    return this.#failed.peek(text)?.atMs ?? -1
  }

  /** Lower is tried earlier. */
  rank(address: Multiaddr): number {
    const text = address.toString()

    // Give the rendezvous a fixed rank even after a failure, since it has its own backoff. Ranked behind the peer's
    // failed addresses, it might never be tried.
    if (isRendezvous(text)) return ranks.rendezvous
    if (this.#hasFailed(text)) return ranks.failed

    const relay = relayOfAddress(address)
    return relay === undefined ? this.#rankOfDirect(address) : this.#rankOfRelayed(text, relay)
  }

  #rankOfRelayed(address: string, relay: PeerId): number {
    if (this.#isConnected(relay)) return ranks.connectedRelay

    // If dialing the relay itself has failed, so will every address that leads through it.
    const relayAddress = address.split('/p2p-circuit')[0]!
    return this.#hasFailed(relayAddress) ? ranks.failed : ranks.otherRelay
  }

  #rankOfDirect(address: Multiaddr): number {
    const ip = ipOfAddress(address)
    if (ip === undefined) return ranks.publicIpv4OrName
    if (!isLocalIp(ip)) return ip.includes(':') ? ranks.publicIpv6 : ranks.publicIpv4OrName
    if (isLoopbackAddress(address)) return ranks.loopback

    return this.#neighborhood.isOnLink(address) ? ranks.onLink : ranks.privateElsewhere
  }

  #hasFailed(address: string): boolean {
    return (this.#failed.get(address)?.untilMs ?? 0) > this.#clock.monotonicMs()
  }

  failed(address: Multiaddr): void {
    const key = address.toString()
    const failures = (this.#failed.get(key)?.failures ?? 0) + 1
    const waitMs = backOffMs(failures, {
      firstMs: networkTimes.failedAddressFirstMs,
      mostMs: networkTimes.failedAddressMostMs,
    })

    const atMs = this.#clock.monotonicMs()
    this.#failed.set(key, { failures, untilMs: atMs + waitMs, atMs })
  }

  worked(address: Multiaddr): void {
    this.#failed.delete(address.toString())
    this.#lastWorked.set(peerOfAddress(address), address.toString())
  }
}
