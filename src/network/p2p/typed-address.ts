// Parses a machine's address as a user types it: a host name or IP address with an optional port, or a multiaddr.
import { isIP } from 'node:net'
import { parseAddress } from './addresses.ts'
import { NetError } from './errors.ts'

const defaultPort = '4101'
const hostName = /^(?=.{1,253}$)(?!.*(?:^|\.)\d+\.?$)[a-z0-9_][a-z0-9_-]*(?:\.[a-z0-9_][a-z0-9_-]*)*\.?$/i

/** Returns a multiaddr. Throws ADDRESS_INVALID. */
export function typedAddress(typed: string): string {
  const text = typed.trim()
  if (text.startsWith('/')) return parseAddress(text).toString()
  const [, host = text, port = defaultPort] = /^\[(.+)\](?::(\d+))?$/.exec(text) ?? /^([^:]+):(\d+)$/.exec(text) ?? []
  const version = host.includes('%') ? 0 : isIP(host)
  if ((version === 0 && !hostName.test(host)) || !(Number(port) >= 1 && Number(port) <= 65_535))
    throw new NetError(
      'ADDRESS_INVALID',
      `'${text.slice(0, 120)}' is not an address; write nas.example.org, 192.168.1.20:4101 or /ip4/192.168.1.20/tcp/4101`,
    )
  return `/${version === 0 ? 'dns' : `ip${version}`}/${host}/tcp/${Number(port)}`
}
