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
  const hasIpv4 = Object.values(interfaces).some((all) => all?.some((one) => one.family === 'IPv4' && !one.internal))
  return Object.entries(interfaces).flatMap(([name, entries = []]): LocalLink[] => {
    const ipv4 = entries.find(({ family }) => family === 'IPv4')
    if (ipv4 ? ipv4.internal && hasIpv4 : entries[0]?.internal !== false || system.isBridgePort(name)) return []
    const subnets = new BlockList()
    for (const { address, cidr, family } of entries)
      if (cidr) subnets.addSubnet(address, Number(cidr.split('/')[1]), family === 'IPv4' ? 'ipv4' : 'ipv6')
    if (ipv4) {
      const hasSender = (address: string): boolean => subnets.check(address)
      return [{ key: `${name} (${ipv4.address})`, family: 'IPv4', options: { interface: ipv4.address }, hasSender }]
    }
    // Windows names a scope by its number.
    const scope = system.name === 'win32' ? entries.find(({ scopeid }) => scopeid)?.scopeid : name
    const options: Options = { type: 'udp6', ip: 'ff02::fb', bind: '::', interface: `::%${scope}` }
    const hasSender = (address: string): boolean =>
      address.includes('%') ? address.endsWith(`%${scope}`) : subnets.check(address, 'ipv6')
    return [{ key: `${name} (IPv6)`, family: 'IPv6', options, hasSender }]
  })
}
