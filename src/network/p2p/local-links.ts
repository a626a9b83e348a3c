// Selects the network interfaces ("links") to use for multicast DNS, and tells which one a packet came from. Pure.
import { BlockList } from 'node:net'
import type { NetworkInterfaceInfo } from 'node:os'
import type { Options } from 'multicast-dns'

export interface LocalLink {
  /** Identifies the link. It includes the IPv4 address, so a link whose IPv4 address changes gets a new socket. */
  key: string
  family: 'IPv4' | 'IPv6'
  options: Options
  hasSender(address: string): boolean
}

/**
 * One link per interface, over IPv4 if the interface has an IPv4 address, otherwise over IPv6. Bridge ports without
 * IPv4 are skipped. Loopback is used only if no other interface has IPv4.
 */
export function localLinks(
  interfaces: NodeJS.Dict<NetworkInterfaceInfo[]>,
  system: { name: NodeJS.Platform; isBridgePort(name: string): boolean },
): LocalLink[] {
  const allAddresses = Object.values(interfaces).flatMap((addresses) => addresses ?? [])
  const hasExternalIpv4 = allAddresses.some(({ family, internal }) => family === 'IPv4' && !internal)

  const links: LocalLink[] = []
  for (const [name, addresses = []] of Object.entries(interfaces)) {
    const ipv4 = addresses.find(({ family }) => family === 'IPv4')
    if (ipv4) {
      const isUnneededLoopback = ipv4.internal && hasExternalIpv4
      if (!isUnneededLoopback) links.push(ipv4Link(name, ipv4.address, subnetsOf(addresses)))
      continue
    }

    const isExternal = addresses[0]?.internal === false
    if (!isExternal || system.isBridgePort(name)) continue

    // Windows names a scope by its number.
    const scope = system.name === 'win32' ? addresses.find(({ scopeid }) => scopeid)?.scopeid : name
    links.push(ipv6Link(name, `%${scope}`, subnetsOf(addresses)))
  }
  return links
}

function ipv4Link(name: string, ownAddress: string, subnets: BlockList): LocalLink {
  return {
    key: `${name} (${ownAddress})`,
    family: 'IPv4',
    options: { interface: ownAddress },
    hasSender: (address) => subnets.check(address),
  }
}

/** `zone` is the suffix of the interface's link-local addresses, such as `%eth0`. */
function ipv6Link(name: string, zone: string, subnets: BlockList): LocalLink {
  return {
    key: `${name} (IPv6)`,
    family: 'IPv6',
    options: { type: 'udp6', ip: 'ff02::fb', bind: '::', interface: `::${zone}` },
    hasSender: (address) => (address.includes('%') ? address.endsWith(zone) : subnets.check(address, 'ipv6')),
  }
}

function subnetsOf(addresses: readonly NetworkInterfaceInfo[]): BlockList {
  const subnets = new BlockList()
  for (const { address, cidr, family } of addresses) {
    if (!cidr) continue

    const prefixLength = Number(cidr.split('/')[1])
    subnets.addSubnet(address, prefixLength, family === 'IPv4' ? 'ipv4' : 'ipv6')
  }
  return subnets
}
