// Lists the networks that this machine is connected to, so that a laptop can recognize its usual local network. Many
// networks use the same addresses, so on Linux the router's hardware address is included.
import { readFileSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { platform } from '../../../base/platform.ts'

const linkLocal = /^(169\.254\.|fe80:)/

/** Each entry is `ADDRESS/PREFIX_LENGTH`, followed by `/ROUTER` if the router's hardware address is known. */
export function networks(): string[] {
  const routers = platform.hasLinuxCalls ? routersIn(textOf('/proc/net/route'), textOf('/proc/net/arp')) : undefined

  try {
    const found: string[] = []
    for (const [name, addresses = []] of Object.entries(networkInterfaces())) {
      for (const { cidr, internal } of addresses) {
        if (!cidr || internal || linkLocal.test(cidr)) continue
        found.push(routers?.has(name) ? `${cidr}/${routers.get(name)}` : cidr)
      }
    }
    return found
  } catch {
    // Some sandboxes refuse to list the network interfaces.
    return []
  }
}

/** For each interface with a default route, the hardware address of its gateway, from /proc/net/route and arp. */
export function routersIn(routes: string, neighbors: string): Map<string, string> {
  const rowsOf = (text: string): string[][] => text.split('\n').map((line) => line.trim().split(/\s+/))
  const routers = new Map<string, string>()

  for (const [name, destination, gateway = ''] of rowsOf(routes)) {
    const isDefaultRoute = destination === '00000000'
    if (!isDefaultRoute) continue

    // The route table gives addresses in hexadecimal, with the bytes reversed.
    const gatewayIp = Buffer.from(gateway, 'hex').reverse().join('.')
    const isGateway = ([ip, _type, _flags, _hardware, _mask, device]: string[]) => ip === gatewayIp && device === name
    const [_ip, _type, flags, hardware] = rowsOf(neighbors).find(isGateway) ?? []

    // An ARP entry without flags is incomplete: the gateway has not answered.
    if (hardware && flags !== '0x0') routers.set(name!, hardware)
  }

  return routers
}

function textOf(path: string): string {
  try {
    return readFileSync(path, 'latin1')
  } catch {
    return ''
  }
}
