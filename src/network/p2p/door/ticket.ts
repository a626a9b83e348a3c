// Encodes and decodes tickets. A ticket is the text with which another person's potluck, a "guest", reaches one shared
// link of a peer. It is `potluckticket1-` followed by a body with a checksum. It does not look like a URL, because a
// chat program would fetch that for a preview.
import { multiaddr } from '@multiformats/multiaddr'
import * as ticketAdvice from '../../../advice/tickets.ts'
import type { Sentence } from '../../../base/suggestions.ts'
import { hasInvite, ticketStart, withoutMarkup } from '../../../core/input/pasted-message.ts'
import { limits } from '../../../core/limits.ts'
import {
  bytes,
  cid,
  count,
  list,
  maybe,
  message,
  peerId,
  row,
  type Shape,
  type TypeOf,
  text,
} from '../../../core/shapes.ts'
import { parseAddress } from '../addresses.ts'
import { NetError } from '../errors.ts'
import { bodyAtStart, withChecksum } from '../secrets/checked-text.ts'
import { rotationLimits } from '../secrets/limits.ts'

/** A guest dials each address, so a ticket cannot make it probe many hosts. */
export const ticketAddressesMax = 8
export const secretText = text('secret', 64)

const domain = 'potluckticket'
const addressBytes = bytes('address', 1_024)

const address: Shape<string> = {
  pack: (value) => parseAddress(value).bytes,
  read(value, refuse) {
    const packed = addressBytes.read(value, refuse)
    try {
      return parseAddress(multiaddr(packed).toString()).toString()
    } catch {
      throw refuse('a bad address')
    }
  },
}

const ticket = row('form', {
  peer: peerId,
  secret: secretText,
  /** An address with a peer ID belongs to a peer that forwards the guest. One without belongs to the link's owner. */
  addresses: list('list of addresses', address, ticketAddressesMax),
  /** Set for fixed content. */
  root: maybe(cid('CID')),
  /** Only explains a refusal. The owner enforces the expiry. */
  expiresMs: maybe(count('time')),
})
export type GuestTicket = TypeOf<typeof ticket>

const tickets = message(ticket, {
  refuse: (what) => invalid(`this ticket was made by another program: it has ${what}`),
})

/** Leaves out the last addresses if the ticket would be too long. */
export function encodeGuestTicket(guestTicket: GuestTicket): string {
  const body = withChecksum(tickets.encode(guestTicket), domain)
  if (body.length <= rotationLimits.inviteCharactersMax) return `potluckticket1-${body}`

  return encodeGuestTicket({ ...guestTicket, addresses: guestTicket.addresses.slice(0, -1) })
}

/** Reads the ticket in a line or a pasted message. Throws TICKET_INVALID. */
export function decodeGuestTicket(pasted: string): GuestTicket {
  if (pasted.length > limits.inviteMessageCharactersMax) throw invalid('this text is too long to be a ticket')

  const text = withoutMarkup(pasted)
  const starts = [...text.matchAll(ticketStart)]
  if (starts.length > rotationLimits.invitesInMessageMax) throw severalTickets()

  const [first, ...others] = starts.map((start) => decodeAt(text, start))

  if (!first && hasInvite(text)) throw invalid(ticketAdvice.notATicket)
  if (!first) throw invalid("this is not a ticket: a ticket starts with 'potluckticket1-'")
  if (others.some(({ secret }) => secret !== first.secret)) throw severalTickets()
  return first
}

/** Decodes the ticket that begins at a match of `ticketStart`. */
function decodeAt(text: string, start: RegExpExecArray): GuestTicket {
  const [prefix, version] = start
  if (version !== '1') throw invalid('this ticket has a newer format: update potluck on this machine')

  const rest = text.slice(start.index + prefix.length)
  const body = bodyAtStart(rest, domain)
  if (!body) throw invalid('this ticket is damaged or not complete: copy all of it again')

  // The body is directly followed by a slash and more text.
  const hasPath = /^[\w-]+\/\S/.test(rest)
  if (hasPath) throw invalid('a ticket takes no path: leave out what follows it')

  return tickets.decode(body)
}

function severalTickets(): NetError {
  return invalid('this text has several tickets: paste only the one to use')
}

function invalid(sentence: Sentence): NetError {
  return new NetError('TICKET_INVALID', sentence)
}
