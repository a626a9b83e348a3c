// Chooses the further addresses of an invite: the inviter's rendezvous, and those of other members through which a machine
// elsewhere can get in. Pure. They travel in a field of their own, because earlier releases refuse them among the inviter's.
import { isLoopback } from '../../../core/address.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerInfo } from '../../../core/peer.ts'
import { isRendezvous } from '../../../core/rendezvous.ts'
import { dialableAddresses, isLocalAddress, parseAddress, relayOfAddress } from '../addresses.ts'

/** Whether a machine in another network can use it. Home routers block what comes in over IPv6, and not every network has it. */
export function worksElsewhere(address: string): boolean {
  return !isLocalAddress(parseAddress(address)) && !address.startsWith('/ip6/')
}

/** `own` and the result have `/p2p/` tails. Each member's best address comes before anybody's second. */
export function furtherAddresses(own: readonly string[], others: readonly PeerInfo[]): string[] {
  const networks = new Set(own.map(networkOf))
  const rank = (address: string): number => (!worksElsewhere(address) ? 2 : isRendezvous(address) ? 1 : 0)
  // A private address helps only in a network that the inviter is not in, such as a VPN.
  const helps = (address: string): boolean =>
    worksElsewhere(address) ||
    (address.startsWith('/ip4/') && !isLoopback(address) && !networks.has(networkOf(address)))
  const ranked = others.flatMap(({ peer, addresses }) =>
    dialableAddresses(peer, addresses)
      .filter((address) => relayOfAddress(address) === undefined)
      .map(String)
      .filter(helps)
      .sort((a, b) => rank(a) - rank(b))
      .map((address, place) => ({ address, place })),
  )
  const isNear = (address: string): number => Number(!worksElsewhere(address))
  ranked.sort((a, b) => isNear(a.address) - isNear(b.address) || a.place - b.place || rank(a.address) - rank(b.address))
  let characters = 0
  return [...own.filter(isRendezvous), ...ranked.map(({ address }) => address)]
    .slice(0, limits.inviteFurtherMax)
    .filter((address) => {
      characters += address.length
      return characters <= limits.inviteFurtherCharactersMax
    })
}

function networkOf(address: string): string | undefined {
  return /^\/ip4\/\d+\.\d+\.\d+\./.exec(address)?.[0]
}
