// HTTPS requests to addresses that strangers have named. They never reach this machine or a private network: the check
// applies to the IP address that is actually dialed, after each DNS lookup and each redirect.

import type { IncomingMessage } from 'node:http'
import type { Agent } from 'node:https'
import { isIP, type LookupFunction } from 'node:net'
import { socketSettings } from '../../base/outgoing.ts'
import type { HttpsGet } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { lookUpIps, lookupWith } from './connections/dns-names.ts'
import { NetError } from './errors.ts'
import { IpNetworks, isLocalIp, machineInterfaces } from './ip.ts'

const redirectsMax = 3
const redirectStatuses = new Set([301, 302, 303, 307, 308])

/** Ranges that are used inside networks, or that wrap an IPv4 address. */
const special = new IpNetworks(['192.0.0.0/24', '198.18.0.0/15', '::/96', '64:ff9b:1::/48', '2002::/16', 'fec0::/10'])
const nat64 = new IpNetworks(['64:ff9b::/96'])

/**
 * Whether an IP address is on the public internet. `interfaces` are this machine's networks. In IPv6, machines on the
 * local network have public addresses, so those networks do not count as public.
 */
export function isPublicIp(ip: string, interfaces: readonly string[] = machineInterfaces()): boolean {
  if (nat64.has(ip)) return isPublicIp(translatedIp(ip), interfaces)

  const own = new IpNetworks(interfaces.map(ownRangeOf))
  return !isLocalIp(ip) && !special.has(ip) && !own.has(ip)
}

/** The whole network of an IPv6 interface, but only the address of an IPv4 one. */
function ownRangeOf(cidr: string): string {
  return cidr.includes(':') ? cidr : cidr.replace(/\d+$/, '32')
}

/** The IPv4 address that a NAT64 address has in its last 32 bits. */
function translatedIp(ip: string): string {
  // `URL` rewrites any notation into hexadecimal groups, and keeps the brackets.
  const normalized = new URL(`https://[${ip}]`).hostname.slice(1, -1)
  const lastGroups = normalized.split(':').slice(-2)

  const values = lastGroups.map((group) => Number.parseInt(group || '0', 16))
  const octets = values.flatMap((value) => [value >> 8, value & 255])
  return octets.join('.')
}

/** Idle connections are reused for a few seconds, and do not keep the process alive. */
export function publicHttps(isAllowed: (ip: string) => boolean = isPublicIp): HttpsGet {
  let agent: Agent | undefined

  const send = (url: URL, accept: string, signal: AbortSignal): Promise<IncomingMessage> => {
    requireAllowedUrl(url, isAllowed)

    const https = process.getBuiltinModule('node:https')
    agent ??= new https.Agent({
      ...socketSettings(),
      keepAlive: true,
      timeout: times.stallMs,
      lookup: lookupWithin(isAllowed),
    })

    const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>()
    const request = https.get(url, { agent, signal, headers: { accept, 'user-agent': 'potluck' } }, resolve)
    request.on('timeout', () => request.destroy(new NetError('STREAM_BROKEN', `${url.host} did not answer in time`)))
    request.on('error', reject)
    return promise
  }

  return async (address, { accept, signal }) => {
    let url = new URL(address)
    for (let redirects = 0; redirects <= redirectsMax; redirects++) {
      const body = await send(url, accept, signal)
      const { statusCode: status = 0, headers } = body
      if (!redirectStatuses.has(status) || !headers.location)
        return { status, retryAfter: headers['retry-after'], body }

      body.destroy()
      url = new URL(headers.location, url)
    }
    throw new NetError('DIAL_FAILED', `it redirects more than ${redirectsMax} times`)
  }
}

/** Checks the protocol, and the host if it is an IP address. `lookupWithin` checks a host name when it is dialed. */
function requireAllowedUrl(url: URL, isAllowed: (ip: string) => boolean): void {
  if (url.protocol !== 'https:') throw new NetError('DIAL_FAILED', 'it redirects to an address without HTTPS')

  // Remove the brackets around an IPv6 address.
  const host = url.hostname.replace(/^\[|\]$/g, '')
  if (isIP(host) && !isAllowed(host)) throw notPublic(host)
}

function lookupWithin(isAllowed: (ip: string) => boolean): LookupFunction {
  return lookupWith(async (host) => {
    const ips = await lookUpIps(host)
    const allowed = ips.filter((ip) => isAllowed(ip))
    if (allowed.length === 0) throw notPublic(host)
    return allowed
  })
}

function notPublic(host: string): NetError {
  return new NetError('DIAL_FAILED', `${host} is a private or local address`)
}
