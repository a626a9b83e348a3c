// Lists the networks that this machine is connected to, so that a laptop can recognize its usual local network. Many
// networks use the same addresses, so on Linux the router's hardware address is included.
import { readFileSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { platform } from '../../../base/platform.ts'

export function networks(): string[] {
  const routers = platform.hasLinuxCalls ? routersIn(textOf('/proc/net/route'), textOf('/proc/net/arp')) : undefined

  try {
    return Object.entries(networkInterfaces()).flatMap(([name, addresses = []]) =>
      addresses.flatMap(({ cidr, internal }) => {
        if (!cidr || internal || /^(169\.254\.|fe80:)/.test(cidr)) return []
        return routers?.has(name) ? `${cidr}/${routers.get(name)}` : cidr
      }),
    )
  } catch {
    // Some sandboxes refuse to list the network interfaces.
    return []
  }
}

/** For each interface with a default route, the hardware address of its gateway. Pure. */
export function routersIn(routes: string, neighbors: string): Map<string, string> {
  const rowsOf = (text: string): string[][] => text.split('\n').map((line) => line.trim().split(/\s+/))
  const routers = new Map<string, string>()

  for (const [name, destination, gateway = ''] of rowsOf(routes)) {
    if (destination !== '00000000') continue

    const address = Buffer.from(gateway, 'hex').reverse().join('.')
    const [, , flags, hardware] = rowsOf(neighbors).find((row) => row[0] === address && row[5] === name) ?? []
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
