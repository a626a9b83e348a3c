// Chooses an invite's additional addresses: the inviter's rendezvous, and addresses of other members through which a
// remote machine can join. Pure. The invite has a separate field for them, because earlier potluck versions reject them
// in the list of the inviter's own addresses.
import { isLoopback } from '../../../core/address.ts'
import type { PeerInfo } from '../../../core/peer.ts'
import { isRendezvous } from '../../../core/rendezvous.ts'
import { dialableAddresses, isLocalAddress, parseAddress, relayOfAddress } from '../addresses.ts'
import { rotationLimits } from './limits.ts'

/** Whether a machine on another network can dial this. Home routers block inbound IPv6, and some networks lack it. */
export function worksElsewhere(address: string): boolean {
  return !isLocalAddress(parseAddress(address)) && !address.startsWith('/ip6/')
}

/**
 * An invite's additional addresses: the inviter's rendezvous, then other members' addresses. Addresses that work from
 * other networks come before private ones. Within each of these classes, every member's best address comes before any
 * member's second best. The addresses in `own` and in the result end in `/p2p/ID`.
 */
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
    .slice(0, rotationLimits.inviteFurtherMax)
    .filter((address) => {
      characters += address.length
      return characters <= rotationLimits.inviteFurtherCharactersMax
    })
}

function networkOf(address: string): string | undefined {
  return /^\/ip4\/\d+\.\d+\.\d+\./.exec(address)?.[0]
}
