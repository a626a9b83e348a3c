// The addresses of a hole punch: the one that we announce, and those of another peer that may be dialed. The filter
// keeps other peers from making us dial private addresses outside the given networks. Pure.
import { isIP } from 'node:net'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { tcpEndpoint } from '../addresses.ts'
import { IpNetworks, isLocalIp } from '../ip.ts'
import { networkLimits } from '../limits.ts'

/**
 * Keeps the direct TCP addresses that are public or in one of our own `networks`. Removes duplicates, and returns at
 * most `networkLimits.punchAddressesMax`.
 */
export function allowedAddresses(addresses: readonly Multiaddr[], networks: readonly string[]): Multiaddr[] {
  const own = new IpNetworks(networks)
  const found = new Map<string, Multiaddr>()

  for (const address of addresses) {
    if (found.size >= networkLimits.punchAddressesMax) break

    const endpoint = tcpEndpoint(address)
    if (!endpoint) continue

    const { host, port } = endpoint
    if (!isLocalIp(host) || own.has(host)) found.set(`${host} ${port}`, address)
  }
  return [...found.values()]
}

/** How others see a connection of ours, and the local port that it uses. */
export interface Observed {
  address: Multiaddr
  localPort: number
}

/**
 * Returns the address and local port for a retry from `port`. A retry needs a new port because a NAT remembers a failed
 * attempt for minutes, and drops a new one between the same ports. Returns `observed` unchanged if no port is given, or
 * if the NAT does not preserve ports, since the new external port would be unpredictable.
 */
export function movedToPort(observed: Observed, port: number | undefined): Observed {
  const outer = tcpEndpoint(observed.address)
  if (port === undefined || outer?.port !== observed.localPort) return observed

  return { address: multiaddr(`/ip${isIP(outer.host)}/${outer.host}/tcp/${port}`), localPort: port }
}
