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
  return ranked.length === 0 ? ['127.0.0.1'] : ranked.sort((a, b) => a.rank - b.rank).map(({ address }) => address)
}

function rankOf(name: string, address: string): number {
  if (address.startsWith('169.254.')) return 4
  if (virtual.test(name)) return 3
  return address.startsWith('192.168.') ? 0 : isLocalIp(address) ? 1 : 2
}

/** Who can reach a listener at these hosts. A host name is assumed to be in the local network (`home`). */
export function opensFor(hosts: readonly string[]): Pairing['opens'] {
  if (hosts.every(isLoopback)) return 'machine'
  return hosts.some((host) => isIP(host) !== 0 && !isLocalIp(host)) ? 'everybody' : 'home'
}

export function isLoopback(host: string): boolean {
  return /^(127(\.\d{1,3}){3}|localhost|::1)$/.test(host)
}
