// Finds the client behind an HTTP request that may have passed through reverse proxies. The client address in
// `X-Forwarded-For` is trusted only from the addresses in the `proxies` setting.
import type { IncomingMessage } from 'node:http'
import { isIP } from 'node:net'
import { type Log, silentLog } from '../../base/log.ts'
import { IpNetworks, isLocalIp } from './ip.ts'

export interface Client {
  ip: string
  /** The request came through a proxy, or claims to. It must never be treated as local, whatever its address. */
  isProxied: boolean
}

const forwardingHeaders = ['forwarded', 'x-forwarded-for', 'x-forwarded-host', 'x-forwarded-proto', 'x-real-ip', 'via']

export class Proxies {
  readonly #networks: IpNetworks
  readonly #log: Log
  #hasWarned = false

  /** `trusted` lists the proxies as IP addresses, or as networks such as 172.18.0.0/16. */
  constructor(trusted: readonly string[], log: Log = silentLog) {
    this.#log = log
    this.#networks = new IpNetworks(trusted.map(asNetwork))
  }

  has(ip: string): boolean {
    return this.#networks.has(plainIp(ip))
  }

  clientOf({ socket, headers }: Pick<IncomingMessage, 'socket' | 'headers'>): Client {
    const ip = plainIp(socket.remoteAddress)
    if (!this.has(ip)) {
      const isProxied = forwardingHeaders.some((name) => name in headers)
      if (isProxied && isLocalIp(ip)) this.#warnOnce(ip)
      return { ip, isProxied }
    }

    // A proxy appends the address that it saw. The client may have written everything before that.
    const forwardedFor = String(headers['x-forwarded-for']).split(',')
    const clientIp = plainIp(forwardedFor.at(-1)!.trim())
    const isValid = isIP(clientIp) !== 0

    return { ip: isValid ? clientIp : ip, isProxied: true }
  }

  #warnOnce(ip: string): void {
    if (this.#hasWarned) return
    this.#hasWarned = true

    this.#log.warn(
      `${ip} acts as a reverse proxy, so all its clients count as one client for rate and connection limits; if it is yours, add it to the setting 'proxies'`,
    )
  }
}

/** Turns a single IP address into the network that has only that address. */
function asNetwork(ipOrNetwork: string): string {
  if (ipOrNetwork.includes('/')) return ipOrNetwork

  const prefixLength = ipOrNetwork.includes(':') ? 128 : 32
  return `${ipOrNetwork}/${prefixLength}`
}

/** Strips an IPv6 zone ID and the `::ffff:` prefix of mapped IPv4. The default covers sockets that have closed. */
export function plainIp(ip = '0.0.0.0'): string {
  const mappedIpv4PrefixOrZone = /^::ffff:(?=.*\.)|%.*$/gi
  return ip.replace(mappedIpv4PrefixOrZone, '')
}
