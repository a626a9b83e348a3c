// Parses multiaddrs and extracts what they say about a peer's location. An invalid address from a user is an error;
// one from another peer is ignored.
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { withoutPeerId } from '../../core/address.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { isRendezvous } from '../../core/rendezvous.ts'
import { NetError } from './errors.ts'
import { isLocalIp } from './ip.ts'

const example = '/ip4/192.168.1.20/tcp/4101/p2p/12D3KooW…'

/** Parses a multiaddr that a person typed. Throws ADDRESS_INVALID. */
export function parseAddress(text: string): Multiaddr {
  const quotedText = text.length > 120 ? `${text.slice(0, 120)}…` : text

  let address: Multiaddr
  try {
    address = multiaddr(text.trim())
  } catch {
    throw new NetError('ADDRESS_INVALID', `'${quotedText}' is not a multiaddr; one looks like ${example}`)
  }

  if (isRendezvous(address.toString())) return address

  // A dnsaddr name stands for addresses that are looked up when it is dialed.
  const isDialable = address.getComponents().some(({ name }) => name === 'tcp' || name === 'dnsaddr')
  if (!isDialable)
    throw new NetError('ADDRESS_INVALID', `'${quotedText}' has no TCP port, and potluck speaks TCP; write ${example}`)

  return address
}

/** True for a valid multiaddr with a TCP port, a dnsaddr name or a rendezvous key. */
export function isAddress(text: string): boolean {
  try {
    parseAddress(text)
    return true
  } catch {
    return false
  }
}

/** The PeerId at the end of an address, if any. An address that ends with `/p2p-circuit` names only a relay. */
export function peerOfAddress(address: Multiaddr): PeerId | undefined {
  const components = address.getComponents()
  if (components.at(-1)?.name === 'p2p-circuit') return undefined
  return components.findLast(({ name }) => name === 'p2p')?.value as PeerId | undefined
}

/**
 * The relay of an address that leads through one: `/…/p2p/RELAY/p2p-circuit`, with or without the destination's
 * `/p2p/…`.
 */
export function relayOfAddress(address: Multiaddr): PeerId | undefined {
  const components = address.getComponents()
  const circuitIndex = components.findIndex(({ name }) => name === 'p2p-circuit')
  if (circuitIndex === -1) return undefined

  const before = components[circuitIndex - 1]
  return before?.name === 'p2p' ? (before.value as PeerId) : undefined
}

/** Splits a relayed address into the relay's address and the destination peer. Throws ADDRESS_INVALID. */
export function splitCircuit(address: Multiaddr): { relay: Multiaddr; peer: PeerId } {
  const [relay = '', tail = '', ...more] = address.toString().split('/p2p-circuit')
  // The tail must be exactly `/p2p/PEER`.
  const peer = /^\/p2p\/([^/]+)$/.exec(tail)?.[1]
  if (peer === undefined || more.length > 0 || relayOfAddress(address) === undefined)
    throw new NetError('ADDRESS_INVALID', `'${address}' does not lead through one relay to a peer`)

  return { relay: multiaddr(relay), peer: peer as PeerId }
}

/** True for an address that means something only on this machine or in this network: loopback, private, link-local. */
export function isLocalAddress(address: Multiaddr): boolean {
  const ip = ipOfAddress(address)
  return ip !== undefined && isLocalIp(ip)
}

/** True for an address of this very machine. */
export function isLoopbackAddress(address: Multiaddr): boolean {
  const ip = ipOfAddress(address)
  return ip !== undefined && (ip.startsWith('127.') || ip === '::1')
}

/**
 * Filters a peer's announced addresses by where it connects from: loopback addresses are kept only if it is on this
 * machine, and private ones only if it is on a local network. `remote` is the connection's remote address.
 */
export function reachableFrom(remote: Multiaddr, announced: readonly Multiaddr[]): Multiaddr[] {
  if (isLoopbackAddress(remote)) return [...announced]

  const isNear = isLocalAddress(remote)
  return announced.filter((address) => !isLoopbackAddress(address) && (isNear || !isLocalAddress(address)))
}

/**
 * Drops a peer's loopback addresses, unless it has no other direct address. Most programs announce both kinds, and on
 * another machine a loopback address leads to the wrong peer.
 */
export function withoutLoopback(announced: readonly Multiaddr[]): Multiaddr[] {
  const nonLoopback = announced.filter((address) => !isLoopbackAddress(address))
  return nonLoopback.some((address) => relayOfAddress(address) === undefined) ? nonLoopback : [...announced]
}

/** The IP address that an address begins with; undefined for a name. */
export function ipOfAddress(address: Multiaddr): string | undefined {
  const [host] = address.getComponents()
  return host?.name === 'ip4' || host?.name === 'ip6' ? host.value : undefined
}

/**
 * The site that an address belongs to, for per-site limits: its IPv4 address, its host name, or its IPv6 /48 prefix
 * (the largest block that providers usually assign to one customer). A relayed address belongs to the relay's site.
 */
export function siteOf(address: Multiaddr): string {
  const host = address.getComponents()[0]?.value ?? ''
  if (!host.includes(':')) return host

  return ipv6GroupsOf(host).slice(0, 3).join(':')
}

/** The eight groups of an IPv6 address, with `::` written out. */
function ipv6GroupsOf(ip: string): string[] {
  const groupsIn = (text: string): string[] => text.split(':').filter(Boolean)

  const [before = '', after] = ip.split('::')
  const leading = groupsIn(before)
  if (after === undefined) return leading

  const trailing = groupsIn(after)
  const zeros = Array<string>(8 - leading.length - trailing.length).fill('0')
  return [...leading, ...zeros, ...trailing]
}

/** IP address and TCP port at the start of an address; undefined if it has none, or goes through a relay. */
export function tcpEndpoint(address: Multiaddr): { host: string; port: number } | undefined {
  const [ip, tcp, ...rest] = address.getComponents()
  if (ip?.name !== 'ip4' && ip?.name !== 'ip6') return undefined
  if (tcp?.name !== 'tcp' || rest.some(({ name }) => name !== 'p2p')) return undefined

  const port = Number(tcp.value)
  return ip.value && port > 0 ? { host: ip.value, port } : undefined
}

/** Text without the `/p2p/…` tail, as PeerInfo carries addresses. */
export function bareAddress(address: Multiaddr): string {
  return withoutPeerId(address.toString())
}

/** The dialable addresses of `peer` among `texts`, deduplicated, with `/p2p/` tail, up to `addressesPerPeerMax`. */
export function dialableAddresses(peer: PeerId, texts: Iterable<string>): Multiaddr[] {
  const found = new Map<string, Multiaddr>()
  for (const text of texts) {
    if (found.size >= limits.addressesPerPeerMax) break

    try {
      const address = parseAddress(text)
      const namedPeer = peerOfAddress(address)
      if (namedPeer !== undefined && namedPeer !== peer) continue

      const withPeerId = namedPeer === undefined ? address.encapsulate(`/p2p/${peer}`) : address
      found.set(withPeerId.toString(), withPeerId)
    } catch {
      // Skip an invalid address: it came from another peer, so the caller cannot correct it.
    }
  }
  return [...found.values()]
}
