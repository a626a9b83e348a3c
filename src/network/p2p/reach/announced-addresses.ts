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
  const all = withTail([...believed, ...confirmed, ...listening, ...relayed], `/p2p/${self}`)

  const rendezvous = all.filter((address) => isRendezvous(address.toString()))
  const direct = all.filter((address) => !isRelayed(address) && !rendezvous.includes(address))
  const {
    publicTcp = [],
    localTcp = [],
    ipv6 = [],
    webSocket = [],
    spareWebSocket = [],
  } = Object.groupBy(direct, kindOf)

  return [
    ...publicTcp,
    ...webSocket.slice(0, 1),
    ...localTcp,
    ...withoutAliases(ipv6),
    ...all.filter(isRelayed),
    ...rendezvous,
    // One WebSocket address is enough, so these come last in case the list is truncated.
    ...webSocket.slice(1),
    ...spareWebSocket,
  ]
}

/** Appends `tail` to the addresses that lack it, and removes duplicates. */
function withTail(addresses: readonly Multiaddr[], tail: string): Multiaddr[] {
  const found = new Map<string, Multiaddr>()
  for (const address of addresses) {
    const fullAddress = address.toString().endsWith(tail) ? address : address.encapsulate(tail)
    found.set(fullAddress.toString(), fullAddress)
  }
  return [...found.values()]
}

function kindOf(address: Multiaddr): 'publicTcp' | 'localTcp' | 'ipv6' | 'webSocket' | 'spareWebSocket' {
  const isIpv6 = ipOfAddress(address)?.includes(':')

  if (isWebSocket(address)) return isIpv6 || isLocalAddress(address) ? 'spareWebSocket' : 'webSocket'
  if (isIpv6) return 'ipv6'
  return isLocalAddress(address) ? 'localTcp' : 'publicTcp'
}

/**
 * Keeps one IPv6 address per network and port. An interface has many temporary addresses in one network, which would
 * crowd the relays out of invites and claims.
 */
function withoutAliases(ipv6: readonly Multiaddr[]): Multiaddr[] {
  return ipv6.filter((address, at) => {
    const earlier = ipv6.slice(0, at)
    return !earlier.some((other) => isAlias(other, address))
  })
}

function isRelayed(address: Multiaddr): boolean {
  return address.getComponents().some(({ name }) => name === 'p2p-circuit')
}

function isAlias(a: Multiaddr, b: Multiaddr): boolean {
  return tcpEndpoint(a)?.port === tcpEndpoint(b)?.port && isSameIpv6Network(ipOfAddress(a)!, ipOfAddress(b)!)
}
