// Identifies the client of a listener by its IP address, so that rate limits and limits on guesses count all
// addresses of one household together. Pure.
import ipaddr from 'ipaddr.js'

/** For IPv6 it is the /64 prefix, since a household can use any address in it. Other text is returned as it is. */
export function clientOf(address: string): string {
  // The library refuses some names of interfaces, as in `fe80::1%br-lan`.
  const withoutZone = address.replace(/%.*/, '')
  if (!ipaddr.IPv6.isValid(withoutZone)) return address

  const ip = ipaddr.IPv6.parse(withoutZone)
  if (ip.isIPv4MappedAddress()) return address

  const prefix = ip.parts.slice(0, 4)
  return prefix.map((part) => part.toString(16)).join(':')
}
