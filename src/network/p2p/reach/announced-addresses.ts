// Puts together the addresses that this peer announces, most useful first: public addresses, local network addresses,
// IPv6 (which home routers mostly block), relays, the rendezvous, and any further WebSocket addresses.

import type { Multiaddr } from '@multiformats/multiaddr'
import { isRendezvous } from '../../../core/rendezvous.ts'
import { ipOfAddress, isLocalAddress, tcpEndpoint } from '../addresses.ts'
import { isSameIpv6Network } from '../ip.ts'
import { isWebSocket } from '../websocket/address.ts'

export interface AnnouncedParts {
  /** The addresses that libp2p would announce, with `/p2p/` tail. It omits unverified ones. */
  believed: readonly Multiaddr[]
  /** Listen addresses, reachable or not. */
  listening: readonly Multiaddr[]
  /** Addresses at which a dial-back has succeeded. */
  confirmed: readonly Multiaddr[]
  /** Addresses through relays or the rendezvous. */
  relayed: readonly Multiaddr[]
}

/** Each address once, with the `/p2p/` tail of this peer. */
export function announcedAddresses(
  { believed = [], listening = [], confirmed = [], relayed = [] }: Partial<AnnouncedParts>,
  self: string,
): Multiaddr[] {
  const found = new Map<string, Multiaddr>()
  for (const address of [...believed, ...confirmed, ...listening, ...relayed]) {
    const tail = `/p2p/${self}`
    const whole = address.toString().endsWith(tail) ? address : address.encapsulate(tail)
    found.set(whole.toString(), whole)
  }
  const rendezvous = [...found.values()].filter((address) => isRendezvous(address.toString()))
  const direct = [...found.values()].filter((address) => !isRelayed(address) && !rendezvous.includes(address))
  const {
    ipv6 = [],
    other = [],
    webSocket = [],
    spare = [],
  } = Object.groupBy(direct, (one) => {
    const isIpv6 = ipOfAddress(one)?.includes(':')
    if (isWebSocket(one)) return isIpv6 || isLocalAddress(one) ? 'spare' : 'webSocket'
    return isIpv6 ? 'ipv6' : 'other'
  })
  return [
    ...other.filter((address) => !isLocalAddress(address)),
    ...webSocket.slice(0, 1),
    ...other.filter(isLocalAddress),
    // Keep one IPv6 address per network and port. An interface has many temporary addresses in one network, which would
    // crowd the relays out of invites and claims.
    ...ipv6.filter((address, at) => !ipv6.slice(0, at).some((before) => isAlias(before, address))),
    ...[...found.values()].filter(isRelayed),
    ...rendezvous,
    // Versions before 0.5.0 cannot dial WebSocket addresses, so these come last in case the list is truncated.
    ...webSocket.slice(1),
    ...spare,
  ]
}

function isRelayed(address: Multiaddr): boolean {
  return address.getComponents().some(({ name }) => name === 'p2p-circuit')
}

function isAlias(a: Multiaddr, b: Multiaddr): boolean {
  return tcpEndpoint(a)?.port === tcpEndpoint(b)?.port && isSameIpv6Network(ipOfAddress(a)!, ipOfAddress(b)!)
}
