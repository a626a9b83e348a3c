// At which of this machine's addresses a phone is most likely to reach it. The ranking is a guess from the names and
// addresses of the interfaces, so pairing lists the other addresses too.
import { isIP } from 'node:net'
import { networkInterfaces } from 'node:os'
import type { Pairing } from '../../api/devices.ts'
import { isLocalIp } from '../../network/p2p/ip.ts'

type Interfaces = Record<string, readonly { address: string; family: string; internal: boolean }[] | undefined>

/** Bridges of containers and virtual machines, and tunnels. */
const virtual =
  /^(docker|br-|virbr|veth|vmnet|vboxnet|lx[cd]br|cni|podman|tun|utun|tap|wg|tailscale|zt)|VirtualBox|VMware/i

/** The hosts for a listener on `bound`, best first; never empty. */
export function hostsFor(bound: string, interfaces: Interfaces = networkInterfaces()): string[] {
  if (bound !== '0.0.0.0' && bound !== '::') return [bound]

  const ranked = Object.entries(interfaces).flatMap(([name, all = []]) =>
    all
      .filter(({ family, internal }) => family === 'IPv4' && !internal)
      .map(({ address }) => ({ address, rank: rankOf(name, address) })),
  )
  if (ranked.length === 0) return ['127.0.0.1']

  return ranked.sort((a, b) => a.rank - b.rank).map(({ address }) => address)
}

/** Lower is better. */
const ranks = { homeNetwork: 0, localNetwork: 1, public: 2, virtual: 3, linkLocal: 4 }

function rankOf(name: string, address: string): number {
  if (address.startsWith('169.254.')) return ranks.linkLocal
  if (virtual.test(name)) return ranks.virtual
  if (address.startsWith('192.168.')) return ranks.homeNetwork

  return isLocalIp(address) ? ranks.localNetwork : ranks.public
}

/** Who can reach a listener at these hosts. A host name is assumed to be in the local network (`home`). */
export function opensFor(hosts: readonly string[]): Pairing['opens'] {
  if (hosts.every(isLoopback)) return 'machine'

  const hasPublicIp = hosts.some((host) => isIP(host) !== 0 && !isLocalIp(host))
  return hasPublicIp ? 'everybody' : 'home'
}

export function isLoopback(host: string): boolean {
  return /^(127(\.\d{1,3}){3}|localhost|::1)$/.test(host)
}
