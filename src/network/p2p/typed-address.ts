// Parses a machine's address as a user types it: a host name or IP address with an optional port, or a multiaddr.
import { isIP } from 'node:net'
import { parseAddress } from './addresses.ts'
import { NetError } from './errors.ts'

const defaultPort = '4101'
/** Up to 253 characters in labels that are separated by dots. The last label is not a number, as in an IP address. */
const hostName = /^(?=.{1,253}$)(?!.*(?:^|\.)\d+\.?$)[a-z0-9_][a-z0-9_-]*(?:\.[a-z0-9_][a-z0-9_-]*)*\.?$/i

/** Returns a multiaddr. Throws ADDRESS_INVALID. */
export function typedAddress(typed: string): string {
  const text = typed.trim()
  if (text.startsWith('/')) return parseAddress(text).toString()

  const { host, port } = splitPort(text)
  const protocol = protocolOf(host)
  const isPortValid = port >= 1 && port <= 65_535
  if (!protocol || !isPortValid)
    throw new NetError(
      'ADDRESS_INVALID',
      `'${text.slice(0, 120)}' is not an address; write nas.example.org, 192.168.1.20:4101 or /ip4/192.168.1.20/tcp/4101`,
    )

  return `/${protocol}/${host}/tcp/${port}`
}

/** Splits `[IPv6]:PORT` or `HOST:PORT`. The port is optional. */
function splitPort(text: string): { host: string; port: number } {
  const match = /^\[(.+)\](?::(\d+))?$/.exec(text) ?? /^([^:]+):(\d+)$/.exec(text)
  const [, host = text, port = defaultPort] = match ?? []

  return { host, port: Number(port) }
}

/** The multiaddr protocol for a host. Undefined if it is neither an IP address without a zone ID nor a host name. */
function protocolOf(host: string): string | undefined {
  const hasZone = host.includes('%')
  const ipVersion = hasZone ? 0 : isIP(host)
  if (ipVersion !== 0) return `ip${ipVersion}`

  return hostName.test(host) ? 'dns' : undefined
}
