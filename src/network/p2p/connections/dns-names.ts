// Resolves the DNS names of dials, where a socket's own lookup will not do: a name may stand for several peers, or for
// an address that must not be dialed. The callers decide which addresses are allowed.
import dns from 'node:dns/promises'
import { isIP, type LookupFunction } from 'node:net'
import { NetError } from '../errors.ts'

/** Enough to reach some running member, which names the others. */
const addressesMax = 8

/**
 * The addresses to dial for a bootstrap address. There are several if it names no peer and its host name resolves to
 * several IP addresses, as a headless service or a network alias does. A socket would always take the first, which can
 * be this peer's own.
 */
export async function addressesBehind(address: string): Promise<string[]> {
  // Matches `/dns/HOST/tcp/PORT`, also with `dns4` or `dns6`, and without a peer ID.
  const [, version, host, port] = /^\/dns([46]?)\/([^/]+)\/tcp\/(\d+)$/.exec(address) ?? []
  if (!host) return [address]

  // Ignore a failed lookup here: the dial repeats it and reports the error. For `/dns`, the family is 0, which means
  // any.
  const resolved = await dns.lookup(host, { all: true, family: Number(version) }).catch(() => [])
  if (resolved.length < 2) return [address]

  return resolved.slice(0, addressesMax).map((ip) => `/ip${ip.family}/${ip.address}/tcp/${port}`)
}

export async function lookUpIps(name: string): Promise<string[]> {
  const resolved = await dns.lookup(name, { all: true })
  return resolved.map(({ address }) => address)
}

/** Makes the `lookup` option of a socket. */
export function lookupWith(ipsOf: (name: string) => Promise<string[]>): LookupFunction {
  return (name, { family, all }, done) => {
    const answer = (ips: string[]): void => {
      const resolved = ips.map((address) => ({ address, family: isIP(address) }))
      const fitting = resolved.filter((ip) => !family || ip.family === family)

      if (!fitting[0]) done(new NetError('DIAL_FAILED', `${name} has no IPv${family} address`), [])
      else if (all) done(null, fitting)
      else done(null, fitting[0].address, fitting[0].family)
    }
    ipsOf(name).then(answer, (error: Error) => done(error, []))
  }
}
