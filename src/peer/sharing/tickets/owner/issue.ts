// Makes a *ticket*, the text with which another person's potluck reaches a link: chooses its addresses, and finds out
// from where they work. Besides this machine's own addresses, it has those of *forwarders*: hubs and members that pass
// a connection on. One counts as working only if it has just forwarded a test visit. The *rendezvous* is an optional
// network through which peers connect without an open port.
import * as commands from '../../../../advice/commands.ts'
import * as ticketAdvice from '../../../../advice/tickets.ts'
import type { LinkInfo } from '../../../../api/links.ts'
import { type Abortable, withDeadline } from '../../../../base/abort.ts'
import { advise } from '../../../../base/suggestions.ts'
import { isLoopback, withoutPeerId } from '../../../../core/address.ts'
import type { PeerId, PeerInfo } from '../../../../core/peer.ts'
import { isRendezvous } from '../../../../core/rendezvous.ts'
import { dialableAddresses } from '../../../../network/p2p/addresses.ts'
import { encodeGuestTicket, type GuestTicket, ticketAddressesMax } from '../../../../network/p2p/door/ticket.ts'
import type { Host } from '../../../../network/p2p/host.ts'
import { furtherAddresses, worksElsewhere } from '../../../../network/p2p/secrets/invite-addresses.ts'
import { NodeError } from '../../../home/errors.ts'
import { type DialDeps, knockAt } from '../guest/dial.ts'
import { guestLimits, guestTimes } from '../limits.ts'

export interface Issued extends Pick<LinkInfo, 'opens'> {
  ticket: string
  /** Says from where the ticket works. */
  note: string
}

export type TicketTerms = Omit<GuestTicket, 'peer' | 'addresses'>

export interface IssueDeps extends DialDeps {
  host: Pick<Host, 'network' | 'status'>
  hubs: readonly PeerInfo[]
  members: readonly PeerInfo[]
}

const noAddress = advise`this machine has no address that a guest could connect to: set one with '${commands.configListen()}'`

const isDirect = (address: string): boolean => !address.includes('/p2p-circuit')

/** The addresses for a ticket, as they are now. Each of the two kinds gets half of the ticket's room. */
function addressesOf({ host: { network }, hubs, members }: IssueDeps): { own: string[]; forwarders: string[] } {
  const viaHubs = hubs.flatMap(hubAddresses)
  const viaMembers = furtherAddresses(network.addresses(), members).filter((address) => !isRendezvous(address))
  const directAddresses = network.addresses().filter(isDirect).map(withoutPeerId)

  const addressesPerKind = ticketAddressesMax / 2
  return {
    own: widestFirst(directAddresses).slice(0, addressesPerKind),
    forwarders: [...new Set([...viaHubs, ...viaMembers])].slice(0, addressesPerKind),
  }
}

/** What a guest is told for its next visit. Members in this network are no use to a ticket, until this machine moves. */
export function addressesForGuests(deps: IssueDeps): string[] {
  const { own, forwarders } = addressesOf(deps)
  const viaNeighbors = deps.members.flatMap((member) => hubAddresses(member).find((each) => !isRendezvous(each)) ?? [])
  return [...new Set([...own, ...forwarders, ...viaNeighbors])]
    .filter(({ length }) => length <= guestLimits.toldAddressCharactersMax)
    .slice(0, guestLimits.toldAddressesMax)
}

/** The host must be serving guests. Throws REQUEST_INVALID if nobody could dial it. */
export async function issueTicket(deps: IssueDeps, terms: TicketTerms, options: Abortable): Promise<Issued> {
  const { ticketFor, opens, note } = await findReach(deps, options)
  if (!ticketFor) throw new NodeError('REQUEST_INVALID', noAddress)

  return { ticket: ticketFor(terms), opens, note }
}

/** Tests from where a ticket works now. `ticketFor` is missing if this machine has no address. */
export async function findReach(
  deps: IssueDeps,
  options: Abortable,
): Promise<Omit<Issued, 'ticket'> & { ticketFor?: (terms: TicketTerms) => string }> {
  const { network } = deps.host
  const { own: ownAddresses, forwarders } = addressesOf(deps)
  const addresses = [...ownAddresses, ...forwarders]
  if (addresses.length === 0) return { opens: 'machine', note: noAddress.text }

  const forwardersToTest = forwarders.some(worksElsewhere) ? forwarders.filter(worksElsewhere) : forwarders
  const workingForwarder = await firstToForward(deps, network.self, forwardersToTest, options)

  const isBlocked = deps.host.status().rendezvous.state === 'blocked'
  const usableAddresses = isBlocked ? ownAddresses.filter((address) => !isRendezvous(address)) : ownAddresses
  const { opens, note } = reachOf(usableAddresses, workingForwarder)

  const hasSilentHub = deps.hubs.flatMap(hubAddresses).length > 0 && workingForwarder === undefined
  const warning = hasSilentHub
    ? '. Its hub did not forward a test: it is offline or outdated, or does not relay for this machine'
    : ''
  const blockedNote =
    isBlocked && opens !== 'everybody' ? '. No node of the rendezvous answers: UDP may be blocked' : ''
  return {
    ticketFor: (terms) => encodeGuestTicket({ ...terms, peer: network.self, addresses }),
    opens,
    note: note + warning + blockedNote,
  }
}

function hubAddresses({ peer, addresses }: PeerInfo): string[] {
  const direct = dialableAddresses(peer, addresses).map(String).filter(isDirect)
  return widestFirst(direct).slice(0, guestLimits.addressesPerHub)
}

/** Sorts addresses by how far they reach. Loopback addresses are kept only if there are no other direct ones. */
function widestFirst(addresses: readonly string[]): string[] {
  const outward = addresses.filter((address) => !isLoopback(address))
  const rank = (address: string): number => {
    if (worksElsewhere(address)) return 0
    return address.startsWith('/ip6/') ? 2 : 1
  }

  const candidates = outward.every(isRendezvous) ? addresses : outward
  return candidates.toSorted((a, b) => rank(a) - rank(b))
}

async function firstToForward(
  deps: DialDeps,
  self: PeerId,
  addresses: readonly string[],
  options: Abortable,
): Promise<string | undefined> {
  const visit = (signal: AbortSignal) => knockAt(deps, { peer: self, addresses }, { signal })

  try {
    const probe = withDeadline(deps.clock, guestTimes.probeMs, 'testing the ticket', visit, options)
    const { channel, address } = await probe
    channel.abort(new Error('the test is over'))
    return address
  } catch {
    options.signal?.throwIfAborted()
    return undefined
  }
}

/** Says from where a ticket works. The cases go from the widest reach to the narrowest. */
function reachOf(ownAddresses: readonly string[], workingForwarder: string | undefined): Omit<Issued, 'ticket'> {
  let via = ''
  if (workingForwarder !== undefined)
    via = `, directly or through ${withoutPeerId(workingForwarder)}, which cannot read the content`

  if (workingForwarder !== undefined && worksElsewhere(workingForwarder))
    return { opens: 'everybody', note: `the ticket works from anywhere${via}` }

  const publicAddress = ownAddresses.find((address) => worksElsewhere(address) && !isRendezvous(address))
  if (publicAddress)
    return { opens: 'everybody', note: `the ticket works from anywhere, unless a firewall blocks ${publicAddress}` }

  if (ownAddresses.some(isRendezvous))
    return {
      opens: 'everybody',
      note: 'the ticket works through the rendezvous, except between two symmetric NATs or where UDP is blocked',
    }

  if (ownAddresses.every(isLoopback) && (workingForwarder === undefined || isLoopback(workingForwarder)))
    return { opens: 'machine', note: `the ticket works only on this machine${via}` }

  return { opens: 'home', note: `the ticket works only in this local network${via}; ${ticketAdvice.reachFurther}` }
}
