// A DNS name may stand for several members, as that of a headless service or a network alias does. A socket would always
// take its first address, which can be this peer's own.
import dns from 'node:dns/promises'

/** Enough to reach some running member, which names the others. */
const addressesMax = 8

/** The addresses to dial for a bootstrap address: several if it names no peer, and its host has several. */
export async function addressesBehind(address: string): Promise<string[]> {
  const [, version, host, port] = /^\/dns([46]?)\/([^/]+)\/tcp\/(\d+)$/.exec(address) ?? []
  if (!host) return [address]

  // The dial repeats a lookup that fails, and reports it.
  const found = await dns.lookup(host, { all: true, family: Number(version) }).catch(() => [])
  if (found.length < 2) return [address]

  return found.slice(0, addressesMax).map((one) => `/ip${one.family}/${one.address}/tcp/${port}`)
}
