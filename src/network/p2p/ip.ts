// IP addresses, and the networks that they are in. Networks are written in CIDR notation, as Node.js reports this
// machine's interfaces: 192.168.1.7/24.
import { BlockList } from 'node:net'
import { networkInterfaces } from 'node:os'

/** The networks of this machine. */
export type Interfaces = () => string[]

export const machineInterfaces: Interfaces = () => {
  const addresses = Object.values(networkInterfaces()).flatMap((ofInterface) => ofInterface ?? [])
  return addresses.flatMap(({ cidr }) => cidr ?? [])
}

export class IpNetworks {
  readonly #list = new BlockList()

  constructor(networks: readonly string[]) {
    for (const network of networks) {
      const [ip = '', bits] = network.split('/')
      try {
        this.#list.addSubnet(ip, Number(bits), familyOf(ip))
      } catch {
        // Ignore invalid entries.
      }
    }
  }

  has(ip: string): boolean {
    return this.#list.check(ip, familyOf(ip))
  }
}

const notPublic = new IpNetworks([
  '0.0.0.0/8',
  '10.0.0.0/8',
  '100.64.0.0/10',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '172.16.0.0/12',
  '192.168.0.0/16',
  '224.0.0.0/3',
  '::/127',
  'fc00::/7',
  'fe80::/10',
  'ff00::/8',
])

/**
 * True for an IP address that is not public: loopback, private, carrier-grade NAT, link-local, unspecified or
 * multicast.
 */
export function isLocalIp(ip: string): boolean {
  return notPublic.has(ip)
}

/** Whether two IP addresses are in the same one of these networks. */
export function shareNetwork(networks: readonly string[], a: string, b: string): boolean {
  return networks.some((network) => {
    const subnet = new IpNetworks([network])
    return subnet.has(a) && subnet.has(b)
  })
}

/** True for two IPv6 addresses with the same first 64 bits. */
export function isSameIpv6Network(a: string, b: string): boolean {
  return familyOf(a) === 'ipv6' && familyOf(b) === 'ipv6' && new IpNetworks([`${a}/64`]).has(b)
}

// Avoids `isIPv6`: it makes V8 compile large regular expressions, which takes longer than the rest of this module.
function familyOf(ip: string): 'ipv4' | 'ipv6' {
  return ip.includes(':') ? 'ipv6' : 'ipv4'
}
