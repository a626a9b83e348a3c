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
  const ownNetworks = new Set(own.map(networkOf))
  const candidates = others.flatMap((member) => candidatesOf(member, ownNetworks))
  candidates.sort(compareCandidates)

  const addresses = [...own.filter(isRendezvous), ...candidates.map(({ address }) => address)]
  return thoseThatFit(addresses)
}

interface Candidate {
  address: string
  /** Its position among the addresses of its member: 0 for the best. */
  place: number
}

/** A member's direct addresses that may help a joining machine, best first. */
function candidatesOf({ peer, addresses }: PeerInfo, ownNetworks: ReadonlySet<string | undefined>): Candidate[] {
  return dialableAddresses(peer, addresses)
    .filter((address) => relayOfAddress(address) === undefined)
    .map(String)
    .filter((address) => mayHelp(address, ownNetworks))
    .sort((a, b) => rankOf(a) - rankOf(b))
    .map((address, place) => ({ address, place }))
}

function mayHelp(address: string, ownNetworks: ReadonlySet<string | undefined>): boolean {
  if (worksElsewhere(address)) return true
  if (!address.startsWith('/ip4/') || isLoopback(address)) return false

  // A private address helps only in a network that the inviter is not in, such as a VPN.
  return !ownNetworks.has(networkOf(address))
}

/** The lowest rank is the best. */
const ranks = { public: 0, rendezvous: 1, private: 2 }

function rankOf(address: string): number {
  if (!worksElsewhere(address)) return ranks.private
  return isRendezvous(address) ? ranks.rendezvous : ranks.public
}

function compareCandidates(a: Candidate, b: Candidate): number {
  const isPrivate = !worksElsewhere(a.address)
  const isOtherPrivate = !worksElsewhere(b.address)

  if (isPrivate !== isOtherPrivate) return isPrivate ? 1 : -1
  if (a.place !== b.place) return a.place - b.place
  return rankOf(a.address) - rankOf(b.address)
}

/** The leading addresses that fit in an invite. */
function thoseThatFit(addresses: readonly string[]): string[] {
  const chosen: string[] = []
  let characters = 0

  for (const address of addresses.slice(0, rotationLimits.inviteFurtherMax)) {
    characters += address.length
    if (characters > rotationLimits.inviteFurtherCharactersMax) break
    chosen.push(address)
  }
  return chosen
}

/** The /24 network of an IPv4 address. */
function networkOf(address: string): string | undefined {
  return /^\/ip4\/\d+\.\d+\.\d+\./.exec(address)?.[0]
}
